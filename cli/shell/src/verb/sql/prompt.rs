//! The prompt of `plait sql` on a terminal, with line editing. Its history stays in memory, as it may hold passwords.

use super::script::Script;
use super::unclear;
use crate::cli::Ctx;
use plait_control::fail::{Fail, Res};
use plait_wire::mysql::split::Splitter;
use rustyline::error::ReadlineError;
use rustyline::{Behavior, Config, DefaultEditor};

pub(super) async fn run(ctx: &Ctx, mut script: Script<'_>, name: &str) -> Res<()> {
    let unfit = |error: ReadlineError| Fail::unfit("can't read the terminal", error.to_string());
    // The prompt goes to the terminal even if the results go to a file.
    let config = Config::builder().behavior(Behavior::PreferTerm).auto_add_history(true).build();
    let (mut editor, mut splitter) =
        (DefaultEditor::with_config(config).map_err(unfit)?, Splitter::default());
    while !splitter.has_quit() {
        let prompt = if splitter.is_inside() { "  -> ".to_owned() } else { format!("{name}> ") };
        let text = match editor.readline(&prompt) {
            Ok(text) => text + "\n",
            Err(ReadlineError::Interrupted) => {
                let backslash = splitter.backslash;
                splitter = Splitter::default();
                splitter.backslash = backslash;
                continue;
            }
            Err(ReadlineError::Eof) => break,
            Err(error) => return Err(unfit(error)),
        };
        // A pasted text has several lines.
        let mut items = Vec::new();
        let split =
            text.split_inclusive('\n').try_for_each(|line| splitter.line(line.as_bytes(), &mut items));
        for item in items {
            let _clock = ctx.say.clock();
            match script.item(item, true, None, &mut splitter).await {
                Err(fail) if !script.is_gone() => ctx.say.failed(&fail),
                done => done?,
            }
        }
        if let Err(error) = split {
            ctx.say.failed(&unclear(error));
            splitter.clear();
        }
    }

    match splitter.end().map_err(unclear)? {
        Some(item) => script.item(item, true, None, &mut splitter).await,
        None => Ok(()),
    }
}
