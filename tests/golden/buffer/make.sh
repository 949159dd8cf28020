#!/usr/bin/env bash
# Writes `data`: an installation, and an outage buffer with five events and the notes about its pages.
# The saved files come from 0.4.0 (e2dc4287).
#
# Usage: make.sh PD URL STOP START
# URL is an empty PostgreSQL database. STOP and START are commands that stop and start it. Needs Python 3.11 or older.
set -euo pipefail
program=$1 url=$2 stop=$3 start=$4
out=$(cd "$(dirname "$0")" && pwd)/data
work=$(mktemp -d)
cd "$work"
trap 'jobs -p | xargs -r kill; rm -r "$work"' EXIT
pd=(env -i "HOME=$work" USER=ann PD_NO_BACKGROUND=1 "$program")

cat > pd.toml <<END
node = "one"
listen = "127.0.0.1:17434"
store = { default = "$url", postgres = { replication = "none" } }
buffer = { enabled = true, page_after = "1s" }
deliver.email = { relays = ["smtp://127.0.0.1:17425"], from = "pd@example.org" }
END
python3 -u -m smtpd -n -c DebuggingServer 127.0.0.1:17425 > emails &
"${pd[@]}" serve --init --config pd.toml --data data &
server=$!
until "${pd[@]}" user create 'Dana <dana@example.org>'; do sleep 1; done
"${pd[@]}" policy create ops dana
"${pd[@]}" service set default --policy ops
sleep 5

$stop
for host in db1 db2 db1 db1; do "${pd[@]}" trigger "disk of $host is full" --dedup-key $host; done
until grep -q db1 emails; do sleep 1; done
key=$("${pd[@]}" context show --jq .routing_key)
curl -fsS --noproxy '*' 127.0.0.1:17434/v2/enqueue \
  --json "{\"routing_key\": \"$key\", \"event_action\": \"resolve\", \"dedup_key\": \"db2\"}"
sleep 3
kill -9 $server
$start

sqlite3 data/buffer.db 'PRAGMA wal_checkpoint(TRUNCATE)'
mv data/buffer.db data/unreplayed.db
until "${pd[@]}" store copy "$url" sqlite:pd.db --config pd.toml --data data; do sleep 5; done
mkdir -p "$out"
for file in data/*.db; do
  sqlite3 "$file" 'PRAGMA wal_checkpoint(TRUNCATE)'
  zstd -19qf "$file" -o "$out/$(basename "$file").zst"
done
cp data/{key,layout} "$out"
"${pd[@]}" context show -o json > "$out/context.json"
date +%s > "$out/at"
