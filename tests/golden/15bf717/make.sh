#!/usr/bin/env bash
# Makes `data/`: the data folder of an installation with something of every kind, by the program of a release and as its
# users would. It is made once for a release and never changed, since nothing else can show that its data can be opened.
#
#   make.sh PROGRAM [FOLDER]   writes data/ beside this script, or to the folder of a later release,
#                              whose more.sh adds what that release can store besides
#   PD_RELEASED=PROGRAM cargo test --test it released
#                              writes answers.json.zst: what that program answers about these data
#
# Nobody is paged but on the console of the server, and by a webhook on this machine. It needs bash, curl, jq, python3,
# script, sqlite3 and zstd.
set -euo pipefail

program=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
to=$(realpath "${2:-$here}")
work=$(mktemp -d)
server='' receiver=''
finish() {
  [[ -z $server ]] || kill "$server" || true
  [[ -z $receiver ]] || kill "$receiver" || true
  rm -rf "$work"
}
trap finish EXIT
cd "$work"
export HOME=$work PD_CONFIG=$work/config.toml NO_COLOR=1 TERM=dumb
pd() { "$program" --no-input --no-pager "$@"; }

# A receiver of webhooks that takes everything.
python3 - <<'PY' &
from http.server import BaseHTTPRequestHandler, HTTPServer
class Taker(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers.get('Content-Length', 0)))
        self.send_response(200); self.send_header('Content-Length', '0'); self.end_headers()
    def log_message(self, *_): pass
HTTPServer(('127.0.0.1', 47433), Taker).serve_forever()
PY
receiver=$!

# On a terminal, since the console is only there. `exec`, so that the process is the server itself.
up() {
  printf '[deliver.webhook]\nallow = ["127.0.0.0/8"]\n[retention]\n%s\n' "$1" > pd.toml
  rm -f said pid
  script -qfc "echo \$\$ > pid; exec '$program' serve --data data --config pd.toml --listen 127.0.0.1:47434" said > said.too < /dev/null &
  until grep -q 'listening on' said 2> said.not; do sleep 0.1; done
  until pd status > status 2>&1; do sleep 0.1; done
  server=$(cat pid)
}
down() {
  kill "$server"
  while kill -0 "$server" 2> gone; do sleep 0.1; done
  server=''
}
# How many incidents there are, of those that lists show when asked for everything.
settle() {
  local tries=0
  until [[ $(pd api GET /incidents -f date_range=all -f total=true -f 'statuses[]=triggered' -f 'statuses[]=acknowledged' \
    -f 'statuses[]=resolved' -f held=all --jq .total) == "$1" ]]; do
    ((++tries < 50)) || { echo "there are not $1 incidents"; exit 1; }
    sleep 0.1
  done
}
event() { # KEY ACTION DEDUP_KEY SUMMARY SOURCE SEVERITY CLASS
  jq -n --arg k "$1" --arg a "$2" --arg d "$3" --arg s "$4" --arg o "$5" --arg v "$6" --arg c "$7" '{routing_key: $k,
    event_action: $a, dedup_key: $d, client: "Prometheus", client_url: "https://prometheus.example.org/graph",
    links: [{href: "https://wiki.example.org/runbook", text: "Runbook"}],
    images: [{src: "https://example.org/graph.png", alt: "graph"}],
    payload: {summary: $s, source: $o, severity: $v, class: $c, component: "disk", group: "prod",
      timestamp: "2026-11-28T12:00:00Z", custom_details: {free: "2 %", "größe": [1, 2.5, null], nested: {a: true}}}}' |
    curl -fsS -o sent -H "Idempotency-Key: $2 $3 $4" -d @- http://127.0.0.1:47434/v2/enqueue
}
checkout=15bf71700000000000000000checkout
search=15bf7170000000000000000000search
database=15bf71700000000000000000database

# First what goes to the archive at once.
up 'incidents = "1s"'
pd apply -f "$here/team.toml"
event "$checkout" trigger old-1 'an old incident, with a note' shop-1 critical payments
event "$search" trigger old-2 'an old incident of the search' search-1 error index
settle 2
pd note old-1 'it was the certificate'
pd resolve old-1 old-2
sleep 4
down

up 'incidents = "3000d"
archive = "3600d"
journal = "3000d"'
ann=$(pd key create 'Ann, laptop' --user ann@example.org -q)
bob=$(pd key create 'Bob, laptop' --user bob@example.org -q)
pd key create dashboard --read --expires 3000d > made
ann() { PD_TOKEN=$ann pd "$@"; }
bob() { PD_TOKEN=$bob pd "$@"; }

printf '%s\r\n' BEGIN:VCALENDAR VERSION:2.0 PRODID:-//example.org//leave//EN BEGIN:VEVENT UID:1@example.org \
  DTSTAMP:20261101T000000Z 'DTSTART;VALUE=DATE:20270104' 'DTEND;VALUE=DATE:20270109' SUMMARY:Skiing END:VEVENT \
  BEGIN:VEVENT UID:2@example.org DTSTAMP:20261101T000000Z DTSTART:20270301T080000Z DTEND:20270301T160000Z \
  'RRULE:FREQ=MONTHLY;COUNT=3' SUMMARY:Course END:VEVENT END:VCALENDAR > leave.ics
pd calendar import leave.ics --name 'leave of Ann' --user ann@example.org --zone Europe/Berlin
pd feed create --user bob@example.org
pd feed create --schedule primary
pd maintenance create 'moving the laboratory' --service laboratory --for 300d
pd maintenance create 'lamps' --if "source is matching('lamp-*')" --for 200d
pd maintenance create 'new racks' --service database --service checkout --start 2030-03-01T20:00:00Z --end 2030-03-02T04:00:00Z
pd override create primary --user carol@example.org --start 2030-01-05T18:00 --end 2030-01-06T09:00
curl -fsS -o sent -d 'kept 12 GB' http://127.0.0.1:47434/heartbeat/15bf7170000000000000000000backup

# Incidents: 3 to 16 by events, in this order.
n=2
next() { event "$@"; n=$((n + 1)); settle $n; }
next "$checkout" trigger triggered 'orders fail' shop-1 critical payments
next "$checkout" trigger acknowledged 'orders are slow' shop-2 error orders
next "$checkout" trigger snoozed 'certificate ends in 20 days' shop-3 warning tls
next "$checkout" trigger resolved 'basket is gone' shop-4 critical basket
next "$checkout" trigger by-sender 'queue too long' shop-5 error queue
next "$search" trigger paused 'index is behind' search-1 error index
next "$database" trigger suppressed 'vacuum has ended' db-1 info vacuum
next "$checkout" trigger in-maintenance 'lamp is broken' lamp-1 critical lamp
next "$checkout" trigger source-1 'payments time out' shop-6 critical payments
next "$checkout" trigger source-2 'refunds time out' shop-7 critical payments
next "$checkout" trigger talked-about 'the shop is away — «Störung»' shop-8 critical front
next "$checkout" trigger reassigned 'the mail queue stands still' shop-9 error mail
next "$checkout" trigger escalated 'a disk is full' shop-10 critical disk
next "$database" trigger grouped-1 'replica 1 is behind' db-2 error replica
event "$database" trigger grouped-2 'replica 2 is behind' db-3 critical replica
event "$checkout" trigger triggered 'orders fail' shop-1 critical payments
event "$checkout" trigger dropped 'nobody wants to know' noise-1 critical noise
event "$checkout" acknowledge by-sender '' '' '' ''
event "$checkout" resolve by-sender '' '' '' ''
curl -fsS -o sent http://127.0.0.1:47434/heartbeat/15bf7170000000000000000collector/fail

ann ack acknowledged
bob snooze snoozed --for 168h
ann resolve resolved
ann assign reassigned --to bob@example.org
ann escalate escalated
ann urgency low reassigned
ann priority P3 reassigned
ann note talked-about 'we look into it'
edited=$(ann note talked-about 'the load balancer' -q)
ann note talked-about --edit "$edited" 'the load balancer, again'
ann note talked-about --delete "$(ann note talked-about 'nothing' -q)"
ann link talked-about https://wiki.example.org/balancer 'how to restart it'
ann responder add talked-about --user carol@example.org --user bob@example.org -m 'two more eyes'
bob responder join talked-about
ann responder add acknowledged --policy platform -m 'is it the disk?'
ann responder cancel acknowledged --user carol@example.org
ann subscribe talked-about --user carol@example.org --user bob@example.org
ann update talked-about 'we have found the cause' --subject Shop
ann api POST /incidents -F 'incident={"type":"incident","title":"by hand","service":{"id":"'"$(pd service list -o json | jq -r '.[] | select(.name == "search").id')"'","type":"service_reference"},"urgency":"high","body":{"type":"incident_body","details":"seen by a customer"}}' > made
pd service create short-lived --policy shop > made
pd service delete short-lived --confirm short-lived
pd service disable search
pd service enable search

[[ ! -f $to/more.sh ]] || source "$to/more.sh"

# What can be undone: a merge by Ann, an override by Bob.
bob override create backup --user bob@example.org --for 5d
ann merge source-1 source-2 --into triggered
ann undo --show
printf '%s\n' "$ann" > token-ann
printf '%s\n' "$bob" > token-bob
sleep 3
pd list --all
down

# Once more, until both stages have a snapshot of all that.
up 'incidents = "3000d"
archive = "3600d"
journal = "1s"'
until [[ $(pd journal --data data -o jsonl | jq -s 'map(select(.snapshots != [])) | length') == 2 ]]; do sleep 0.1; done
pd journal --data data
date +%s > at
down

# As small as it gets: no write-ahead logs, no free pages.
rm -rf "$to/data"
mkdir "$to/data"
for file in data/*.db; do
  sqlite3 "$file" 'PRAGMA wal_checkpoint(TRUNCATE); VACUUM; PRAGMA wal_checkpoint(TRUNCATE);' > checkpointed
  zstd -q -19 "$file" -o "$to/data/$(basename "$file").zst"
done
cp data/key data/layout data/node at token-ann token-bob "$to/data/"
"$program" context show local -o json > "$to/data/context.json"
ls -l "$to/data"
