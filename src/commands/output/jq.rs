//! `--jq`: applies a jq filter to the output of `-o json`, using an embedded jq implementation.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use jaq_core::data::JustLut;
use jaq_core::load::{self, Arena, File, Loader};
use jaq_core::{Compiler, Ctx, Vars, compile, unwrap_valr};
use jaq_json::write::Pp;
use jaq_json::{Val, read, write};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::escape::{escape_json, escape_lines};
use super::sandbox::{STACK_SIZE, TIMEOUT, with_deep_stack};

/// Maximum filter length in characters. The limit also bounds stack use, because a filter cannot be nested more
/// levels deep than it has characters.
pub(super) const CHARS_MAX: usize = 20_000;
/// Maximum output size in bytes.
const OUTPUT_MAX: usize = 64 << 20;

/// Definitions of the jq formats that the library does not provide.
const FORMATS: &str = r#"
def @tsv: map(
    if type == "string" then
      (split("\\") | join("\\\\")) | (split("\t") | join("\\t")) | (split("\n") | join("\\n")) | (split("\r") | join("\\r"))
    elif . == null then "" else tostring end
  ) | join("\t");
def @csv: map(
    if type == "string" then "\"" + (split("\"") | join("\"\"")) + "\"" elif . == null then "" else tostring end
  ) | join(",");
"#;

type Data = JustLut<Val>;

/// A jq filter whose syntax has been validated.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Filter(String);

impl Filter {
    /// Parses a filter.
    ///
    /// # Errors
    /// Returns a description of the error and its position if the filter is invalid.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.chars().count() > CHARS_MAX {
            return Err(format!("the filter exceeds {CHARS_MAX} characters; pipe the output to jq instead"));
        }
        let error = with_deep_stack(|| compile_filter(text).err()).map_err(|error| error.to_string())?;
        error.map_or_else(|| Ok(Self(text.to_owned())), Err)
    }

    /// Applies the filter to `input`. Each result starts on a new line, and strings are printed without quotes. On
    /// a terminal, JSON is indented and control characters are escaped. Otherwise, strings are printed exactly.
    ///
    /// # Errors
    /// Returns an error if the filter fails, times out or produces too much output.
    pub(super) fn run(&self, input: &Value, terminal: bool) -> Result<String, String> {
        self.run_with_timeout(input, terminal, TIMEOUT)
    }

    /// Runs the filter with a timeout. Evaluation cannot be interrupted, so it runs on a separate thread that is
    /// abandoned on timeout.
    fn run_with_timeout(&self, input: &Value, terminal: bool, timeout: Duration) -> Result<String, String> {
        let text = self.0.clone();
        let input = input.to_string();
        let (sender, receiver) = mpsc::sync_channel(1);
        let work = move || {
            // The receiver is gone if the filter timed out.
            let _ = sender.send(evaluate(&text, &input, terminal));
        };
        thread::Builder::new()
            .name("jq".to_owned())
            .stack_size(STACK_SIZE)
            .spawn(work)
            .map_err(|error| format!("cannot start the filter: {error}"))?;
        match receiver.recv_timeout(timeout) {
            Ok(result) => result,
            Err(mpsc::RecvTimeoutError::Timeout) => {
                Err(format!("timed out after {} s", timeout.as_secs_f32()))
            }
            Err(mpsc::RecvTimeoutError::Disconnected) => Err("evaluation failed unexpectedly".to_owned()),
        }
    }
}

fn evaluate(text: &str, input: &str, terminal: bool) -> Result<String, String> {
    let filter = compile_filter(text)?;
    let input = read::parse_single(input.as_bytes()).map_err(|error| error.to_string())?;
    let context = Ctx::<Data>::new(&filter.lut, Vars::new([]));
    let mut out = String::new();
    for result in filter.id.run((context, input)).map(unwrap_valr) {
        out += &result_text(&result.map_err(|error| shorten_error(&error.to_string()))?, terminal)?;
        out.push('\n');
        if out.len() > OUTPUT_MAX {
            return Err(format!("output exceeds {} MiB", OUTPUT_MAX >> 20));
        }
    }
    Ok(out)
}

/// Shortens a long error message by eliding its middle, which is the part that quotes the offending value.
fn shorten_error(message: &str) -> String {
    const BEGIN: usize = 100;
    const END: usize = 60;
    let count = message.chars().count();
    if count <= BEGIN + END {
        return message.to_owned();
    }
    let begin: String = message.chars().take(BEGIN).collect();
    let end: String = message.chars().skip(count - END).collect();
    format!("{begin} … {end}")
}

/// Formats a result: strings are printed without quotes, and all other values as JSON.
fn result_text(value: &Val, terminal: bool) -> Result<String, String> {
    if let Val::TStr(text) = value {
        let text = String::from_utf8_lossy(text);
        return Ok(if terminal { escape_lines(&text) } else { text.into_owned() });
    }
    let indent = terminal.then(|| "  ".to_owned());
    let style = Pp { indent, sep_space: terminal, ..Pp::default() };
    let mut json = Vec::new();
    write::write(&mut json, &style, 0, value).map_err(|error| error.to_string())?;
    Ok(escape_json(&String::from_utf8_lossy(&json)))
}

fn compile_filter(text: &str) -> Result<jaq_core::Filter<Data>, String> {
    let arena = Arena::default();
    let formats = load::parse(FORMATS, |parser| parser.defs()).unwrap_or_default();
    let defs = jaq_core::defs().chain(jaq_std::defs()).chain(jaq_json::defs()).chain(formats);
    let program = File { code: text, path: () };
    let modules = Loader::new(defs).load(&arena, program).map_err(|errors| {
        first_error(errors.into_iter().map(|(file, error)| describe_load_error(file.code, error)))
    })?;
    let funs = jaq_core::funs().chain(jaq_std::funs()).chain(jaq_json::funs());
    Compiler::default().with_funs(funs).compile(modules).map_err(|errors| {
        first_error(errors.into_iter().map(|(file, errors)| {
            first_error(errors.into_iter().map(|(found, what)| describe_undefined(file.code, found, &what)))
        }))
    })
}

fn first_error(mut messages: impl Iterator<Item = String>) -> String {
    messages.next().unwrap_or_else(|| "invalid filter".to_owned())
}

fn describe_load_error(code: &str, error: load::Error<&str>) -> String {
    match error {
        load::Error::Io(errors) => {
            first_error(errors.into_iter().map(|(path, why)| format!("cannot load {path}: {why}")))
        }
        load::Error::Lex(errors) => {
            first_error(errors.into_iter().map(|(expected, found)| {
                format!("{}: expected {}", position(code, found), expected.as_str())
            }))
        }
        load::Error::Parse(errors) => {
            first_error(errors.into_iter().map(|(expected, found)| {
                format!("{}: expected {}", position(code, found), expected.as_str())
            }))
        }
    }
}

fn describe_undefined(code: &str, found: &str, what: &compile::Undefined) -> String {
    let arity = match what {
        compile::Undefined::Filter(arity) if *arity > 0 => format!("/{arity}"),
        _ => String::new(),
    };
    format!("{}: undefined {} `{found}{arity}`", position(code, found), what.as_str())
}

/// Formats the position of `part` within `code`, such as `column 5` or `line 2, column 5`.
fn position(code: &str, part: &str) -> String {
    let before = &code[..load::span(code, part).start.min(code.len())];
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    if code.contains('\n') { format!("line {line}, column {column}") } else { format!("column {column}") }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;
    use serde_json::json;

    use super::super::escape::tests::values;
    use super::*;

    fn run(filter: &str, input: &Value) -> Result<String, String> {
        Filter::parse(filter)?.run(input, false)
    }

    #[test]
    fn applies_filters_to_json_output() {
        let list = json!([
            {"id": "Q1", "n": 2, "title": "disk \"full\"\u{1b}[31m", "s": null},
            {"id": "Q2", "n": 1.5, "title": "b\tc"},
        ]);
        for (filter, expected) in [
            (".[].id", "Q1\nQ2\n"),
            (".[] | .title", "disk \"full\"\u{1b}[31m\nb\tc\n"),
            ("map(.n) | add", "3.5\n"),
            (".[0] | {id, s}", "{\"id\":\"Q1\",\"s\":null}\n"),
            (".[] | select(.n > 1.6) | [.id, .n] | @tsv", "Q1\t2\n"),
            ("[.[1].title, 1, null, \"x\\\\y\"] | @tsv", "b\\tc\t1\t\tx\\\\y\n"),
            ("[\"a\\\"b\", 1, null, true] | @csv", "\"a\"\"b\",1,,true\n"),
            ("length", "2\n"),
            (".[] | .title | test(\"^b\")", "false\ntrue\n"),
            ("empty", ""),
        ] {
            assert_eq!(run(filter, &list).unwrap(), expected, "{filter}");
        }
        let terminal = |filter: &str| Filter::parse(filter).unwrap().run(&list, true).unwrap();
        assert_eq!(terminal(".[0] | {n}"), "{\n  \"n\": 2\n}\n");
        assert_eq!(terminal(".[0].title"), "disk \"full\"\\x1b[31m\n");
    }

    /// Splits a line into words the way a shell does.
    fn words(line: &str) -> Vec<String> {
        let mut words = vec![String::new()];
        let mut quoted = false;
        let mut rest = line.chars();
        while let Some(c) = rest.next() {
            match c {
                '\'' => quoted = !quoted,
                '\\' if !quoted => words.last_mut().unwrap().extend(rest.next()),
                ' ' if !quoted => words.push(String::new()),
                c => words.last_mut().unwrap().push(c),
            }
        }
        words
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(12))]
        /// The output of each jq format parses back to its input, and JSON stays valid when escaped for a terminal.
        #[test]
        fn jq_format_filters_round_trip(value in values(), texts in prop::collection::vec("[\\PC\"',\\\\\t\n\r\u{1b}\u{202e}]{1,9}", 1..4)) {
            for (terminal, filter) in [(false, "@json"), (true, "@json"), (true, "tojson"), (false, "."), (true, ".")] {
                // Wrap the value in an array, because a top-level string is printed without quotes.
                let text = Filter::parse(&format!("[.] | {filter}")).unwrap().run(&value, terminal).unwrap();
                prop_assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), json!([value]), "{}", text);
            }
            let line = |filter: &str| {
                let text = Filter::parse(filter).unwrap().run(&json!(texts), false).unwrap();
                text.strip_suffix('\n').unwrap().to_owned()
            };
            let csv = line("@csv");
            let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(csv.as_bytes());
            let record = reader.records().next().unwrap().unwrap();
            prop_assert_eq!(record.iter().collect::<Vec<_>>(), texts.iter().collect::<Vec<_>>());
            prop_assert_eq!(words(&line("@sh")), texts.clone());
            let tsv = line("@tsv");
            let unescaped = tsv.split('\t').map(|cell| {
                let whole = cell.replace("\\\\", "\0").replace("\\t", "\t").replace("\\n", "\n").replace("\\r", "\r");
                whole.replace('\0', "\\")
            });
            prop_assert_eq!(unescaped.collect::<Vec<_>>(), texts);
        }
    }

    #[test]
    fn syntax_error_includes_its_position() {
        for (filter, expected) in [
            (".[", "column 3: expected closing bracket"),
            (".a |", "column 5: expected term"),
            (".a | nope(1)", "column 6: undefined filter `nope/1`"),
            (".a\n| $x", "line 2, column 3: undefined variable `$x`"),
            ("", "column 1: expected term"),
        ] {
            assert_eq!(Filter::parse(filter).unwrap_err(), expected, "{filter:?}");
        }
        let error = run(".a.b", &json!({"a": 5})).unwrap_err();
        assert!(error.contains("cannot index 5"), "{error}");
    }

    #[test]
    fn long_error_messages_are_shortened() {
        let long: Vec<u32> = (0..1_000).collect();
        let error = run(".a", &json!(long)).unwrap_err();
        assert!(error.chars().count() < 170 && error.starts_with("cannot index [0,1,2"), "{error}");
        assert!(error.contains(" … ") && error.ends_with("with \"a\""), "{error}");
    }

    #[test]
    fn infinite_filter_times_out() {
        let endless = Filter::parse("last(repeat(1))").unwrap();
        let error = endless.run_with_timeout(&json!(null), false, Duration::from_millis(50)).unwrap_err();
        assert_eq!(error, "timed out after 0.05 s");
    }
}
