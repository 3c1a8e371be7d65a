//! The prompt of `plait sql` on a terminal, with line editing. Its history stays in memory, as it may hold passwords.

use super::{Session, execute, show, unclear};
use crate::cli::Ctx;
use plait_control::fail::{Fail, Res};
use plait_control::slot::Slot;
use plait_wire::mysql::split::Splitter;
use rustyline::error::ReadlineError;
use rustyline::{Behavior, Config, DefaultEditor};

pub(super) async fn run(ctx: &Ctx, mut session: Session, slot: Slot, name: &str) -> Res<()> {
    let unfit = |error: ReadlineError| Fail::unfit("can't read the terminal", error.to_string());
    // The prompt goes to the terminal even if the results go to a file.
    let config = Config::builder().behavior(Behavior::PreferTerm).auto_add_history(true).build();
    let (mut editor, mut splitter) =
        (DefaultEditor::with_config(config).map_err(unfit)?, Splitter::default());
    loop {
        let prompt = if splitter.is_inside() { "  -> ".to_owned() } else { format!("{name}> ") };
        let text = match editor.readline(&prompt) {
            Ok(text) if !splitter.is_inside() && is_farewell(&text) => return Ok(()),
            Ok(text) => text + "\n",
            Err(ReadlineError::Interrupted) => {
                splitter = Splitter::default();
                continue;
            }
            Err(ReadlineError::Eof) => break,
            Err(error) => return Err(unfit(error)),
        };
        // A pasted text has several lines.
        let mut statements = Vec::new();
        let split =
            text.split_inclusive('\n').try_for_each(|line| splitter.line(line.as_bytes(), &mut statements));
        for statement in statements {
            let _clock = ctx.say.clock();
            match execute(ctx, &mut session, slot, statement, true).await {
                Ok(results) => show(ctx, slot, &[results]),
                Err(fail) if !session.gone() => ctx.say.failed(&fail),
                Err(fail) => return Err(fail),
            }
        }
        split.map_err(unclear)?;
    }
    if let Some(statement) = splitter.end().map_err(unclear)? {
        show(ctx, slot, &[execute(ctx, &mut session, slot, statement, true).await?]);
    }
    Ok(())
}

fn is_farewell(text: &str) -> bool {
    ["exit", "quit", "\\q"].iter().any(|word| text.trim().trim_end_matches(';').eq_ignore_ascii_case(word))
}
