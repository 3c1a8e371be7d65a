//! Reads the text of a scenario.
//!
//! Invariant: each line is a comment, or has an effect, or is refused with its number.

use crate::expected::is_end;
use crate::scenario::{service_named, usual_service};
use crate::sources::Sources;
use crate::variables::Passing;
use crate::{Answer, Command, Expected, Item, Place, Placement, Scenario, Service, Step, call, pitfalls};
use plait_wire::mysql::split::Splitter;
use plait_words::fail::{Fail, Res};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Largest size of a scenario, and of each file that it names.
pub const BYTES_MAX: usize = 1 << 20;
const SESSIONS_MAX: usize = 16;

fn is_name(word: &str) -> bool {
    word.starts_with(char::is_alphanumeric) && word.chars().all(|c| c.is_alphanumeric() || "_-".contains(c))
}

fn indent(line: &str) -> usize {
    line.chars().take_while(|c| c.is_whitespace()).count()
}

/// Splits `ada:cache@n2> GET a` at its `>`.
fn split_step(line: &str) -> Option<(&str, &str)> {
    let (head, text) = line.split_once('>')?;
    let is_head = head.split([':', '@']).all(|part| is_name(part.trim()));
    is_head.then(|| (head, text.trim_start()))
}

/// Splits `ada: ok` at its colon.
fn split_late_answer(line: &str) -> Option<(&str, &str)> {
    line.split_once(':').filter(|(name, _)| is_name(name))
}

/// Reads `ada:cache@n2`, whose last two parts may come in any order.
fn read_head(head: &str) -> Res<(String, Service, Option<Placement>)> {
    let mut parts = head.split([':', '@']).map(str::trim);
    let name = parts.next().unwrap_or_default().to_lowercase();
    let mut service = usual_service(&name);
    let mut placement = None;

    for (sign, part) in head.matches([':', '@']).zip(parts) {
        match (sign, &*part.to_lowercase()) {
            ("@", "leader") => placement = Some(Placement::Leader),
            ("@", "follower") => placement = Some(Placement::Follower),
            ("@", node) => placement = Some(Placement::Node(node.parse()?)),
            _ => {
                let fail =
                    Fail::usage(format!("there is no service '{part}'"), "they are sql, cache and files");
                service = service_named(part).ok_or(fail.next(format!("write it as in {name}:cache@n2>")))?;
            }
        }
    }
    Ok((name, service, placement))
}

/// True if an indented line below this text is its answer, and not more of it.
fn is_indented_answer(line: &str, above: &str, service: Service) -> bool {
    let may_be_sql = service == Service::Sql && line.starts_with('(') && !above.trim_end().ends_with(';');
    !may_be_sql && Expected::default().add_line(0, line).is_ok()
}

/// True for the brackets of a definition, which people don't indent.
fn is_bracket(line: &str) -> bool {
    line.starts_with(')') || call::is_only(line, "END") || line.eq_ignore_ascii_case("BEGIN")
}

impl Step {
    /// The file of a step that is `SOURCE FILE`.
    pub fn source(&self) -> Option<&str> {
        let (word, rest) = self.text.trim().split_once(char::is_whitespace)?;
        let name = rest.split(" #").next()?.trim().trim_end_matches(';').trim_matches(['\'', '"']);
        (self.service == Service::Sql && word.eq_ignore_ascii_case("SOURCE")).then_some(name)
    }
}

struct Parser<'a> {
    file: Arc<str>,
    lines: Vec<&'a str>,
    /// Number of lines that are read.
    at: usize,
    read: &'a dyn Fn(&str) -> Res<String>,
    scenario: Scenario,
    sessions: BTreeSet<String>,
    /// The variables that each session has named so far.
    variables: BTreeMap<String, BTreeSet<String>>,
    /// The fault that comes inside the next step.
    fault: Option<Command>,
}

fn misplaced(why: &str, next: &str) -> Fail {
    Fail::usage("this line can't stand here", why).next(next)
}

impl<'a> Parser<'a> {
    fn place(&self, line: usize) -> Place {
        Place { file: self.file.clone(), line }
    }

    /// The next line that is neither empty nor a comment, with its number.
    fn peek(&self) -> Option<(usize, &'a str)> {
        (self.at + 1..).zip(self.lines[self.at..].iter().copied()).find(|(_, line)| !is_end(line.trim()))
    }

    fn item(&mut self, number: usize, line: &str) -> Res<()> {
        self.at = number;
        let place = self.place(number);
        let locate = |fail| place.locate(fail);
        if self.scenario.serial_check().is_some() {
            return Err(locate(misplaced("`check> serial` ends a scenario", "move that check to the end")));
        }

        let content = line.trim_start();
        if let Some((head, text)) = split_step(content.trim_start_matches('&')) {
            let step = self.step(&place, indent(line), head, text)?;
            return self.add_step(step, content.starts_with('&')).map_err(locate);
        }

        self.need_no_fault()?;
        if let Some(text) = content.strip_prefix('$') {
            return self.command(&place, text).map_err(locate);
        }
        match split_late_answer(content) {
            Some((name, text)) => self.late_answer(place, name.to_lowercase(), text),
            None => Err(locate(
                Fail::usage("this line can't be read", "it is no step or command, and stands below no step")
                    .next("write a step as `ada> SELECT 1`, a fault as `$ kill n1`, and a comment after `#`"),
            )),
        }
    }

    fn need_no_fault(&self) -> Res<()> {
        let Some(fault) = &self.fault else { return Ok(()) };
        let why = "this fault comes inside the next step, and no step follows";
        Err(fault.place.locate(misplaced(why, "put it directly above its step")))
    }

    fn step(&mut self, place: &Place, own_indent: usize, head: &str, first: &str) -> Res<Step> {
        let (session, service, placement) = read_head(head).map_err(|fail| place.locate(fail))?;

        let mut text = first.to_owned();
        let mut lexed = 0;
        while let Some((number, line)) = self.peek() {
            let content = line.trim();
            let is_quoted = service == Service::Sql && call::ends_inside_quote(&text, &mut lexed);
            let is_text =
                is_quoted || !self.begins_known_item(content) && !is_indented_answer(content, &text, service);
            let continues = indent(line) > own_indent && is_text;
            if !continues && !is_bracket(content) {
                break;
            }
            text += "\n";
            text += &self.lines[self.at..number].join("\n");
            self.at = number;
        }
        text.truncate(text.trim_end().len());

        let expected = self.answer_lines(Expected::after(self.at))?;
        let calls = call::parse(service, &text).map_err(|fail| place.locate(fail))?.into();
        let mut step =
            Step { place: place.clone(), session, service, placement, text, calls, passing: None, expected };
        step.passing = self.passing(&step).map_err(|fail| place.locate(fail))?.map(Arc::new);
        Ok(step)
    }

    /// Finds the variables of a step of the cache. Without `$ variables on` they are text, and get a note.
    fn passing(&mut self, step: &Step) -> Res<Option<Passing>> {
        let known = self.variables.entry(step.session.clone()).or_default();
        let passing = match step.service {
            Service::Cache if !step.is_quit() => Passing::of(call::with_variables(&step.text)?),
            Service::Cache | Service::Files => None,
            Service::Sql => {
                known.extend(step.sql_variables().into_iter().map(|(name, _)| name));
                None
            }
        };
        let Some(passing) = passing else { return Ok(None) };

        if !self.scenario.passes_variables {
            if let Some(name) =
                passing.used().find(|name| known.contains(*name)).or(passing.targets().first())
            {
                self.scenario.notes.push(format!(
                    "{}: the cache gets the text '@{name}'. To pass that variable's value, begin the file with `$ variables on`.",
                    step.place
                ));
            }
            return Ok(None);
        }

        if ["setup", "check"].contains(&&*step.session) {
            return Err(misplaced(
                "only a session passes variables to the cache",
                "to send that text, put it in quotes",
            ));
        }
        // A routine or a trigger of the set-up may have set one.
        known.extend(self.scenario.setup.iter().flat_map(|it| it.sql_variables()).map(|(name, _)| name));
        passing.need_known(known)?;
        known.extend(passing.targets().iter().cloned());
        Ok(Some(passing))
    }

    /// True for a line that begins an item although it is indented. `qty > 0` only continues a statement.
    fn begins_known_item(&self, content: &str) -> bool {
        let has_prompt = split_step(content.trim_start_matches(['&', ' '])).is_some_and(|(head, text)| {
            let is_known = self.sessions.contains(head) || ["setup", "check"].contains(&head);
            let begins_statement = text.starts_with(char::is_alphabetic) && content.contains("> ");
            !head.contains(' ') && (is_known || head.contains(['@', ':']) || begins_statement)
        });
        let is_late_answer = split_late_answer(content).is_some_and(|(name, text)| {
            self.sessions.contains(name) && Expected::default().add_line(0, text).is_ok()
        });
        has_prompt || is_late_answer || content.starts_with("$ ")
    }

    fn add_answer_line(&self, expected: &mut Expected, number: usize, line: &str) -> Res<()> {
        expected.add_line(number, line).map_err(|why| {
            let fail = Fail::usage("this line can't be read", why);
            if Command::parse(self.place(number), line).is_ok() {
                return self.place(number).locate(fail.next(format!("begin a command with `$`: $ {line}")));
            }

            let fail = fail
                .next(
                    "write an answer as (1, 'Ada'), no rows, ok, error 1213, waits, unknown or disconnected",
                )
                .next("indent the line, if it continues the step above");
            self.place(number).locate(fail)
        })
    }

    /// Reads the lines up to the next item as an answer.
    fn answer_lines(&mut self, mut expected: Expected) -> Res<Expected> {
        while let Some((number, line)) = self.peek() {
            let content = line.trim();
            if content.starts_with(['$', '&']) || split_step(content).or(split_late_answer(content)).is_some()
            {
                break;
            }
            self.add_answer_line(&mut expected, number, content)?;
            self.at = number;
        }

        if !expected.is_complete() {
            let fail =
                Fail::usage("this answer is incomplete", "it ends with `or`").next("add the alternative");
            return Err(self.place(self.at).locate(fail));
        }
        Ok(expected)
    }

    fn late_answer(&mut self, place: Place, session: String, text: &str) -> Res<()> {
        if !self.sessions.contains(&session) {
            let why =
                format!("`{session}:` gives the answer to a step that waits, and {session} has sent none");
            return Err(place.locate(misplaced(&why, &format!("a step begins with `{session}>`"))));
        }

        let mut expected = Expected::after(place.line);
        self.add_answer_line(&mut expected, place.line, text)?;
        let expected = self.answer_lines(expected)?;
        self.scenario.items.push(Item::LateAnswer { place, session, expected });
        Ok(())
    }

    fn command(&mut self, place: &Place, text: &str) -> Res<()> {
        let words = plait_words::command::split(text)?;
        if words.len() > 1 && words[0] == "up" && words[1].starts_with('-') {
            return self.settings(place, &words[1..]);
        }
        if words.first().is_some_and(|word| word == "variables") {
            return self.pass_variables(&words[1..]);
        }

        let command = Command::parse(place.clone(), text)?;
        if command.moment.is_some() {
            self.fault = Some(command);
        } else if command.words != ["up"] || !self.scenario.items.is_empty() {
            self.scenario.items.push(Item::Command(command));
        }
        Ok(())
    }

    fn pass_variables(&mut self, words: &[String]) -> Res<()> {
        if words != ["on"] {
            return Err(Fail::usage("this command can't be read", "`variables` takes only `on`")
                .next("$ variables on"));
        }
        if !self.scenario.items.is_empty() {
            return Err(misplaced("it holds for the whole run", "move it to the top"));
        }

        self.scenario.passes_variables = true;
        Ok(())
    }

    fn settings(&mut self, place: &Place, options: &[String]) -> Res<()> {
        if !self.scenario.items.is_empty() {
            return Err(misplaced("settings hold for the whole run", "move it to the top"));
        }

        let mut options = options.iter().map(String::as_str);
        while let Some(option) = options.next() {
            let like = if option == "--like" {
                Some(options.next().unwrap_or_default())
            } else {
                option.strip_prefix("--like=")
            };
            if let Some(word) = like {
                let like = word.parse()?;
                if self.scenario.like.replace(like).is_some_and(|earlier| earlier != like) {
                    return Err(misplaced("an earlier line names another server", "keep one of them"));
                }
                continue;
            }

            let setting = if option == "--set" { options.next() } else { option.strip_prefix("--set=") };
            let Some(setting) = setting.filter(|setting| setting.contains('=')) else {
                return Err(Fail::usage(
                    "this command can't be read",
                    "`up` takes only --like SERVER and --set KEY=VALUE here",
                )
                .next("write it as in: $ up --like innodb"));
            };
            match plait_base::retired::named(setting) {
                Some(retired) => self.scenario.notes.push(format!("{place}: {}.", retired.note())),
                None => self.scenario.settings.push((place.clone(), setting.to_owned())),
            }
        }
        Ok(())
    }

    fn add_step(&mut self, step: Step, is_simultaneous: bool) -> Res<()> {
        let is_session = !["setup", "check"].contains(&&*step.session);
        let is_sent = step.is_sent();
        let may_be_simultaneous = is_session && !step.expected.names(&Answer::Skipped);
        if is_simultaneous && !may_be_simultaneous || self.fault.is_some() && !(is_session && is_sent) {
            return Err(misplaced(
                "`&` and a fault inside a step need a session's request",
                "write such a step",
            ));
        }
        if !is_session && !is_sent {
            return Err(misplaced("only a session can quit or skip a step", "leave it out"));
        }
        if step.service == Service::Sql && step.has_keyword("LOAD") && step.has_keyword("INFILE") {
            return Err(misplaced(
                "a scenario has no file for LOAD DATA",
                "use INSERT, or: setup> SOURCE FILE",
            ));
        }
        if step.source().is_some() && step.session != "setup" {
            return Err(misplaced("only the set-up reads files", "write it as: setup> SOURCE FILE"));
        }

        match &*step.session {
            "setup" => return self.add_setup(step),
            "check" if call::is_only(&step.text, "serial") && !step.expected.is_given() => {
                self.scenario.items.push(Item::SerialCheck(step.place));
            }
            "check" if let Some(rule) = crate::forbidden::of_check(&step.text) => {
                if step.expected.is_given() {
                    return Err(misplaced("a check of errors has no answer", "delete the line below it"));
                }
                self.scenario.forbidden.push(rule?);
            }
            "check" => {
                pitfalls::of_check(&step)?;
                self.scenario.items.push(Item::Check(Arc::new(step)));
            }
            _ => return self.add_session_step(step, is_simultaneous),
        }
        Ok(())
    }

    fn add_session_step(&mut self, step: Step, is_simultaneous: bool) -> Res<()> {
        pitfalls::of_session(&step.session)?;
        self.sessions.insert(step.session.clone());
        if self.sessions.len() > SESSIONS_MAX {
            let why = format!("a scenario has at most {SESSIONS_MAX}");
            return Err(Fail::usage("there are too many sessions", why).next("use one of them again"));
        }

        let fault = self.fault.take();
        if !is_simultaneous {
            self.scenario.items.push(Item::Steps { steps: vec![Arc::new(step)], fault });
            return Ok(());
        }

        let is_partner =
            |other: &Arc<Step>| other.session != step.session && !other.expected.names(&Answer::Skipped);
        match self.scenario.items.last_mut() {
            Some(Item::Steps { steps, fault: None }) if fault.is_none() && steps.iter().all(is_partner) => {
                steps.push(Arc::new(step));
                Ok(())
            }
            _ => Err(misplaced(
                "`&` sends a step together with the one above, which must be another session's, without a fault inside",
                "leave out the `&`",
            )),
        }
    }

    fn add_setup(&mut self, step: Step) -> Res<()> {
        if !self.scenario.items.is_empty() {
            return Err(misplaced(
                "the set-up comes before all steps, faults and checks",
                "move it to the top",
            ));
        }
        pitfalls::of_setup(&step)?;

        self.scenario.written_setup.push(step.clone());
        let Some(name) = step.source() else {
            self.scenario.setup.push(Arc::new(step));
            return Ok(());
        };

        Sources { scenario: &mut self.scenario, read: self.read }.add(&step, name, &mut Splitter::default())
    }
}

impl Scenario {
    /// `name` stands for the file in messages. `read` returns the text of a file that a `SOURCE` names.
    pub fn parse(name: &str, text: &str, read: &dyn Fn(&str) -> Res<String>) -> Res<Scenario> {
        let mut parser = Parser {
            file: name.into(),
            lines: text.lines().collect(),
            at: 0,
            read,
            scenario: Scenario { name: name.to_owned(), text: text.to_owned(), ..Scenario::default() },
            sessions: BTreeSet::new(),
            variables: BTreeMap::new(),
            fault: None,
        };
        while let Some((number, line)) = parser.peek() {
            parser.item(number, line)?;
        }
        parser.need_no_fault()?;

        let mut scenario = parser.scenario;
        if scenario.steps().chain(scenario.checks()).next().is_none() {
            return Err(Fail::usage(
                format!("{name}: this scenario tests nothing"),
                "it has no step and no check",
            )
            .next("add a step, such as: ada> SELECT 1"));
        }

        scenario.notes.extend(scenario.unset_variables());
        Ok(scenario)
    }
}
