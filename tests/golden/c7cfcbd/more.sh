# What the formats 4 and 5 added. `../15bf717/make.sh` runs this after its own incidents, with its functions and variables.
# Everything is sent to its receiver on this machine.

pd webhook create http://127.0.0.1:47433/tickets --description tickets --service checkout --header 'X-Team: shop' > made
pd channel create ops-list email ops@example.org
pd key create assistant --agent > made
pd schedule create desk --working-days ann@example.org,bob@example.org --every 2 --days mon-fri --hours 9-17 --zone Europe/Berlin
pd override swap primary --user ann@example.org --on 2027-06-01 --with bob@example.org
pd heartbeat create export --service database --cron '0 6 1 1 *' --zone Europe/Berlin > made
pd rule add 'test machines' --if "source is matching('test-*')" --drop --shadow

pd service create senders --policy platform > made
echo c7cfcbd000000000000000000forward | pd forward create senders pagerduty http://127.0.0.1:47433 --key-file -
echo token | pd forward create senders url http://127.0.0.1:47433/events --key-file - --name copy

cat > templates.toml <<'TOML'
[templates]
resolve_if = "event.exit == 0"
dedup_key = "{{ event.job }}"
summary = "{{ event.job }} failed"
source = "{{ event.host }}"
links = { Log = "https://ci.example.org/{{ event.job }}" }
TOML
cat > mail.toml <<'TOML'
email_filters = [{ subject_mode = "no-match", subject_regex = "(?i)weekly report" }]

[[email_parsers]]
action = "trigger"
match_predicate = { type = "contains", part = "subject", matcher = "PROBLEM:" }
value_extractors = [{ value_name = "incident_key", type = "between", part = "subject", starts_after = ":" }]
TOML
echo 'not much of a secret' > secret
add() { pd integration add senders "$@" --jq .integration_key; }
jobs=$(add webhook --name jobs --settings templates.toml)
alertmanager=$(add alertmanager)
genie=$(add opsgenie)
add email --address shop@pd.example.org --settings mail.toml > made
add github --secret-file secret > made

post() { curl -fsS -o sent -H 'Content-Type: application/json' "${@:3}" -d "$2" "http://127.0.0.1:47434$1"; }
opened() { n=$((n + 1)); settle $n; }
n=$(pd api GET /incidents -f date_range=all -f total=true -f 'statuses[]=triggered' -f 'statuses[]=acknowledged' \
  -f 'statuses[]=resolved' -f held=all --jq .total)

pd change add 'deployed 2.4.1' --service senders --source ci --link https://ci.example.org/7
until [[ $(pd api GET /change_events --jq '.change_events | length') == 1 ]]; do sleep 0.1; done
post "/integration/$jobs/enqueue" '{"job": "export", "host": "test-1", "exit": 1}'
opened
post "/integration/$alertmanager/enqueue" '{"alerts": [{"status": "firing", "labels": {"alertname": "Latency", "severity": "critical"}}]}'
opened
printf '%s\r\n' 'From: nas@example.org' 'Message-ID: <1@example.org>' 'Subject: PROBLEM: disk on nas-1' '' 'It is full.' |
  pd ingest mail --to shop@pd.example.org
opened
genie() { post "/v2/alerts$1" "$2" -H "Authorization: GenieKey $genie"; }
genie '' '{"message": "queue is long", "alias": "queue", "priority": "P2", "tags": ["shop"], "note": "first", "user": "cron"}'
opened
genie '/queue/tags?identifierType=alias' '{"tags": ["slow"]}'
genie '/queue/acknowledge?identifierType=alias' '{}'
post "/integration/$jobs/enqueue" '{"job": "export", "host": "test-1", "exit": 0}'

ann report rate acknowledged yes
bob report rate triggered no
until [[ $(pd api GET /forwards --jq '[.forwards[] | .sent == 6 and .waiting == 0] | all') == true ]]; do sleep 0.1; done
