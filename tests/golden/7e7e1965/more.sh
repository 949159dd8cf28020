# What format 8 added. `../15bf717/make.sh` runs this after its own incidents, with its functions and variables.
# shellcheck disable=SC2154

# shellcheck disable=SC1091
source "$here/../e2dc4287/more.sh"

pd user default-role responder
pd team create payments ann@example.org
pd team set payments --default-role observer --yes
pd channel create payments-list email payments@example.org --team payments
echo 'scope = "own"' > limited.toml
add opsgenie --name limited --settings limited.toml > made
ann calendar import leave.ics --name 'courses of Ann' --user ann@example.org --zone Europe/Berlin

# An alert that fires again after its snoozed incident was resolved.
# shellcheck disable=SC2034 # `next` counts on from here.
n=$(pd api GET /incidents -f date_range=all -f total=true -f 'statuses[]=triggered' -f 'statuses[]=acknowledged' \
  -f 'statuses[]=resolved' -f held=all --jq .total)
next "$checkout" trigger flapping 'the cache is cold' shop-11 critical cache
ann snooze flapping --for 1h
event "$checkout" resolve flapping 'the cache is warm' shop-11 critical cache
event "$checkout" trigger flapping 'the cache is cold again' shop-11 critical cache

# A resolve that arrives after a newer trigger.
next "$checkout" trigger returning 'the queue is long' mq-2 critical queue
ann ack returning
ended_at=$(python3 -c 'import datetime as d; print(d.datetime.now(d.timezone.utc).isoformat(timespec="milliseconds"))')
pd trigger 'the queue is long again' -k returning --routing-key "$checkout"
jq -n --arg key "$checkout" '{routing_key: $key, event_action: "resolve", dedup_key: "returning"}' |
  curl -fsS -o sent -H "PD-Created-At: $ended_at" -d @- http://127.0.0.1:47434/v2/enqueue
pd log returning | grep 'a delayed resolve' > made

# A failed job whose incident was merged into another.
cleanup=$(pd heartbeat create cleanup --service database --period 365d --jq .key)
curl -fsS -o sent "http://127.0.0.1:47434/heartbeat/$cleanup/fail"
n=$((n + 1))
settle "$n"
ann merge "$(pd list -o json --jq '.[] | select(.title == "heartbeat cleanup failed") | .incident_number')" --into returning
