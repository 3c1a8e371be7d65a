//! Turns the files that a set-up names with `SOURCE` into steps, as the `mariadb` client would run them.

use crate::call::Call;
use crate::scenario::{Place, Scenario, Step};
use plait_wire::mysql::split::{self, Item, Splitter, Statement};
use plait_words::fail::{Fail, Res};
use std::path::Path;
use std::sync::Arc;

pub(crate) struct Sources<'a> {
    pub scenario: &'a mut Scenario,
    /// Returns the text of a file, whose name begins in the scenario's directory.
    pub read: &'a dyn Fn(&str) -> Res<String>,
}

fn unreadable(name: &str, error: split::Error) -> Fail {
    Fail::usage(format!("{name} can't be read"), error.to_string()).next("correct that line")
}

impl Sources<'_> {
    /// Adds the steps of the file `name`, which the step `by` names.
    pub fn add(&mut self, by: &Step, name: &str, splitter: &mut Splitter) -> Res<()> {
        let unreadable = |error| unreadable(name, error);
        let script = (self.read)(name)?;

        for line in script.split_inclusive('\n') {
            let mut items = Vec::new();
            splitter.line(line.as_bytes(), &mut items).map_err(unreadable)?;
            items.into_iter().try_for_each(|item| self.add_item(by, name, item, splitter))?;
        }
        if let Some(item) = splitter.end().map_err(unreadable)? {
            self.add_item(by, name, item, splitter)?;
        }

        self.scenario.sources.insert(name.to_owned(), script);
        Ok(())
    }

    fn add_item(&mut self, by: &Step, name: &str, item: Item, outer: &mut Splitter) -> Res<()> {
        let place = Place { file: format!("{}: {name}", by.place).into(), line: item.line() as usize };

        let step = match item {
            Item::Statement(Statement { bytes, .. }) => {
                let text = String::from_utf8_lossy(&bytes).into_owned();
                Step { place, text: text.clone(), ..by.with_call(Call::Sql(text)) }
            }
            Item::Connect { .. } => Step { place, ..by.quit() },
            Item::Source { file, .. } => {
                let mut inner = outer.for_source().map_err(|error| unreadable(name, error))?;
                let file = self.find(&String::from_utf8_lossy(&file), name);
                self.add(&Step { place, ..by.quit() }, &file, &mut inner)?;
                outer.after_source(inner);
                return Ok(());
            }
        };
        self.scenario.setup.push(Arc::new(step));
        Ok(())
    }

    /// A file that another one names is beside the scenario, or else beside that file.
    fn find(&self, name: &str, named_in: &str) -> String {
        let beside = Path::new(named_in).with_file_name(name).to_string_lossy().into_owned();
        if (self.read)(name).is_err() && (self.read)(&beside).is_ok() { beside } else { name.to_owned() }
    }
}
