//! A property test: for every role, a dry run changes nothing, and exits with the same code as the real command.

use std::fs;

use pd_kit::mocks::http;
use pd_kit::office::{Office, office};
use pd_kit::rig::rng::{Rng, seed};
use regex::{Captures, Regex};
use serde_json::Value;

/// Gives the commands below something to work on. `$HOOK` is a mock server.
const SETUP: &str = r#"
pd user create eve@example.org --role "$ROLE"
pd user create leaver@example.org; pd user create idle@example.org
pd schedule create spare --weekly eve,bob; pd schedule layer add spare nights --daily dan --hours 0-6
pd schedule create unused --weekly bob; pd policy create unused bob; pd team create unused
pd service create lab --policy ops; pd integration add lab webhook --name old
pd heartbeat create old --service lab --period 1d; pd maintenance create old --service lab --for 1d
pd webhook create "$HOOK" --description old; pd channel create old email ops@example.org
pd rule add old --if 'source == "x"' --drop; pd key create old --read
printf 'BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:x\r\nEND:VCALENDAR\r\n' > leave.ics
pd calendar import leave.ics --name old --user bob
echo 0123456789abcdef0123456789abcdef > key; pd forward create lab pagerduty "$HOOK" --key-file key --name old
printf '[[teams]]\nname = "applied"\n' > good.toml; printf '[[teams]]\nname = "x"\nmembers = ["nobody@x.org"]\n' > bad.toml
printf 'email\nnew@example.org\n' > people.csv; printf 'date,person\n2090-01-02,bob\n' > rota.csv
for n in 1 2 3 4 5 6; do pd page service/shop "problem $n" --no-wait; done; pd resolve 6
pd override create spare --user dan --start 60d --for 1h -q > override; pd feed create --user bob; pd feed list -q > feed
pd key create eve --user eve -q > token
"#;

/// Each `{a|b}` is replaced with one of its choices. Most commands have choices that the server must reject.
const COMMANDS: &str = r#"
undo
ack {1|6|1 2|99|1 6} {|-m taken}
unack {1|6}
snooze {2|6} {1h|9d}
undo
assign {1|6} --to {bob|me|nobody}
escalate 1 {|--level 2|--level 9}
urgency low {1|6}
priority {P1|P9} 1
note {1|6|99} {hello|$(printf '%030000d' 0)}
note 1 --delete P000000 --yes
link 1 {https://example.org/a|nonsense|javascript:x}
update {1|6} fixed
lead {1|6} {me|bob}
bridge {1|6} https://meet.example.org/a
rename {1|6} {better|$(printf '%02000d' 0)}
responder add {1|6} {dan|eve}
responder {join|decline|cancel} {1|2}
subscribe {1|--service shop|--report} {|--user bob} {|--remove}
merge {3|4|6} --into 4
page {bob|team/unused|service/lab} help --no-wait
resolve {5|6|99}
{ack|snooze} --all --yes
override create spare --user {me|bob} {--start 30d|--start '3d ago'} --for 1h
override swap spare --user eve --with {bob|dan}
override delete spare {$(cat override)|P000000} --yes
away {'next week'|'next week' --user bob|--cancel} --yes
cover ask {|--user bob --schedule spare}
cover {accept --yes|withdraw} 1
handoff spare --note {hello|$(printf '%030000d' 0)}
schedule create {new|spare} --weekly {bob|nobody}
schedule set spare --zone {Asia/Tokyo|Mars/Base}
schedule layer add spare {more|nights} --weekly carol
schedule layer set spare nights {--add carol|--remove dan} --yes
schedule layer remove spare {nights|missing} --yes
schedule delete {unused|primary} --yes
policy create {new|ops} bob {|--repeat 50}
policy set unused --repeat {2|50}
policy level add unused dan --wait {5m|9000d}
policy level set unused {1|7} --add carol
policy level remove unused 1 --yes
policy delete {unused|ops} --yes
team create {new|store} bob
team set unused {--add bob|--name store}
team delete {unused|store} --yes
channel create {new|old} {email new@example.org|slack nonsense}
channel set old --address {other@example.org|nonsense}
channel delete old --yes
calendar import {leave.ics|good.toml} --name new --user {me|bob}
calendar set old --user carol --yes
calendar delete old --yes
feed create --user {me|bob}
feed delete $(cat feed) --yes
user create {zoe|bob}@example.org {|--role owner}
user invite {yan|bob}@example.org {|--role admin}
user set {me|bob} {--zone Asia/Tokyo|--email carol@example.org|--phone +491511234567|--shift-notices no}
user set idle --role {admin|owner}
user contact add {me|bob} email {second@example.org|nonsense} --label second
user contact set {me|bob} second third@example.org
user rule add {me|bob} second --after {5m|9000d}
user rule remove {me|bob} second --after 5m --yes
user contact remove {me|bob} second --yes
user last-resort {carol|idle}
user default-role {responder|--reset}
user revoke bob
user unlink bob
user offboard {leaver|nobody} --yes
user delete {idle|bob} --yes
session end --user bob --yes
key create new {|--user me|--user bob|--expires 2020-01-01}
key revoke-links
key delete old --yes
service create {new|shop} --policy ops {|--unack-after 1s}
service set lab {--urgency low|--name shop}
service {disable|enable} lab
integration add lab {grafana|email --address nonsense}
integration set lab old --secret-file key
integration rotate-key lab old --overlap {1h|9000d}
integration delete lab old --yes
heartbeat create {new|old} --service lab --period {1d|1s}
heartbeat set old --period {2d|1s}
heartbeat delete old --yes
maintenance create new --service lab {--for 1h|--start '3d ago' --for 1h|--for 1h --if 'x =='}
maintenance set old --until {2d|9000d}
maintenance {end old|delete old --yes}
rule add new --if {true|'x =='} {--drop|--pause 9000d}
rule {disable|enable} old
rule list -o json > rules.json; pd rule set rules.json
rule remove old --yes
webhook create {$HOOK/new|nonsense|ftp://127.0.0.1/x}
webhook set old --event {triggered|nonsense}
webhook delete old --yes
forward create shop {pagerduty|nonsense} {$HOOK|nonsense} --key-file key
forward set old --key-file key
forward delete old --yes
service delete lab --yes
apply -f {good|bad}.toml
import people people.csv --yes
import rota rota.csv --schedule spare --yes
drill run {node --for 9000h|slow-store --by 9000h}
store upgrade
api POST {/teams|/nonsense} -f 'team[name]={raw|store}'
logout
change add deployed {--service shop|--routing-key 00000000000000000000000000000000}
trigger down {--service shop|--routing-key 00000000000000000000000000000000|--routing-key short}
"#;

/// Commands that have `--dry-run` but are not above: they need a terminal, an editor or another product, or they
/// change only local files. `pd business-service delete` shares its code with the other deletions.
const EXEMPT: &str =
    r"^(setup|context .*|.* edit|import (pagerduty|opsgenie|grafana oncall)|business service delete)$";

#[test]
fn dry_run_agrees_for_an_admin() {
    check_role("admin");
}

#[test]
fn dry_run_agrees_for_a_manager() {
    check_role("manager");
}

#[test]
fn dry_run_agrees_for_a_responder() {
    check_role("responder");
}

#[test]
fn dry_run_agrees_for_an_observer() {
    check_role("observer");
}

#[test]
fn dry_run_agrees_for_an_owner() {
    check_role("owner");
}

#[test]
fn every_command_with_a_dry_run_is_covered() {
    let all_choices = COMMANDS.lines().flat_map(|line| (0..3).map(move |n| choose(line, |count| n % count)));
    let covered: Vec<String> = all_choices.map(|line| line.replace('-', " ")).collect();
    let exempt = Regex::new(EXEMPT).unwrap();
    for page in fs::read_dir(pd_kit::in_repository("man")).unwrap().map(|entry| entry.unwrap().path()) {
        if fs::read_to_string(&page).unwrap().contains(r"\fB\-\-dry\-run\fR") {
            let command =
                page.file_stem().unwrap().to_str().unwrap().trim_start_matches("pd-").replace('-', " ");
            let is_covered = covered
                .iter()
                .any(|line| line.starts_with(&command) || line.contains(&format!("pd {command}")));
            assert!(is_covered || exempt.is_match(&command), "add `pd {command}` to COMMANDS");
        }
    }
}

fn check_role(role: &str) {
    let mut rng = Rng::new(seed("dry runs") ^ (role.bytes().map(u64::from).sum::<u64>() << 32));
    let receiver = http::Server::start();
    let office = office();
    let variables = format!("ROLE={role} HOOK={}", receiver.url());
    office.run(&format!("{variables}\n{SETUP}"));
    let run = |line: &str| {
        let output =
            office.rig.shell(&format!("exec 2>&1; {variables}; export PD_TOKEN=$(<token); pd {line}"));
        (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
    };

    let mut disagreements = String::new();
    let mut codes = Vec::new();
    for template in COMMANDS.trim().lines() {
        let line = choose(template, |count| usize::try_from(rng.below(count as u64)).unwrap());
        let before = visible_state(&office);
        let (dry_code, dry_output) = run(&format!("{line} --dry-run"));
        assert_eq!(visible_state(&office), before, "`pd {line} --dry-run` changed something");
        let (real_code, real_output) = run(&line);
        if dry_code != real_code {
            disagreements +=
                &format!("\npd {line}\ndry run ({dry_code}): {dry_output}real ({real_code}): {real_output}");
        }
        codes.push(real_code);
    }
    assert!(disagreements.is_empty(), "as {role}:{disagreements}");
    let successes = codes.iter().filter(|code| **code == 0).count();
    assert!(
        successes > 0 && successes < codes.len(),
        "the commands should not all have one outcome: {codes:?}"
    );
}

/// Replaces each `{a|b}` with the choice whose index `pick` returns, given the number of choices.
fn choose(template: &str, mut pick: impl FnMut(usize) -> usize) -> String {
    let replace = |found: &Captures<'_>| {
        let choices: Vec<&str> = found[1].split('|').collect();
        choices[pick(choices.len())].to_owned()
    };
    Regex::new(r"\{([^}]*)\}").unwrap().replace_all(template, replace).into_owned()
}

/// Returns the latest configuration change and the incidents' main fields.
fn visible_state(office: &Office) -> Vec<Value> {
    let mut state = vec![office.rig.rest("GET", "/audit/records?limit=1", None)["records"][0]["id"].take()];
    for incident in office.rig.list("/incidents", "incidents") {
        state.extend(
            ["status", "title", "urgency", "priority", "assignments"].map(|field| incident[field].clone()),
        );
    }
    state
}
