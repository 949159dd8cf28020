# What formats 4 to 6 added. `../15bf717/make.sh` runs this after its own incidents, with its functions and variables.
# shellcheck disable=SC2154

# shellcheck disable=SC1091
source "$here/../c7cfcbd/more.sh"

pd schedule layer add desk asia --weekly bob@example.org --hours 8-12 --zone Asia/Singapore
ann away '2027-01-18 09:00..2027-01-22 17:00'
pd schedule create solo --weekly bob@example.org --zone UTC
bob cover ask '2027-01-12 18:00..2027-01-12 23:00' --schedule solo --to ann@example.org --note 'a concert'
ann handoff primary --note 'db-2 is rebuilding'
pd subscribe --service checkout --user carol@example.org
pd feed create --board "$(pd team list --jq '.[0].id')" > made
pd integration rotate-key senders jobs --overlap 7d > made
pd api PUT /last_resort -F "last_resort={\"user\": {\"id\": \"$(ann api GET /users/me --jq .user.id)\", \"type\": \"user_reference\"}}" > made

# One invitation that is still open, and one session.
pd user invite 'Hana <hana@example.org>' --print > made
link=$(pd user login bob@example.org --jq .url)
PD_CONFIG=$work/bob.toml pd login "$link"

# An alert with the sender's own ordering, and an event that has no effect.
post "/integration/$alertmanager/enqueue" \
  '{"alerts": [{"status": "firing", "labels": {"alertname": "Errors"}, "startsAt": "2026-12-27T08:00:00Z"}]}'
opened
event "$checkout" resolve never-triggered 'no such alert' shop-1 info payments
