//! The runner, with an operation that only writes to a file.

use super::*;
use serde::Deserialize;
use std::path::PathBuf;

/// Its undo appends its letter to the file `undone`. That of `!` fails.
#[derive(Serialize, Deserialize)]
struct Letter(char);

impl Stored for Letter {
    const NAME: &str = "letter";
}

impl Note for Letter {}

impl Undo for Letter {
    async fn undo(self, ctx: &Context) -> Res<String> {
        if self.0 == '!' {
            return Err(Fail::state("it is stuck", "for good"));
        }
        home::write(&ctx.place.home.join("undone"), &format!("{}{}", undone(ctx), self.0))?;
        Ok(format!("{} is undone.", self.0))
    }
}

fn undone(ctx: &Context) -> String {
    std::fs::read_to_string(ctx.place.home.join("undone")).unwrap_or_default()
}

struct Home(PathBuf);

impl Drop for Home {
    fn drop(&mut self) {
        let _ = home::remove_tree(&self.0);
    }
}

fn context(test: &str) -> (Context, Home) {
    let dir = std::env::temp_dir().join(format!("plait-operation-{}-{test}", std::process::id()));
    let mut ctx = Context::new(Place::new(dir.clone(), "a").expect("a name"), None);
    ctx.undoer = Some(|ctx, entry| Box::pin(entry.undo_as::<Letter>(ctx)));
    (ctx, Home(dir))
}

/// An operation with one step for each letter. It fails at `?`, is cancelled at `^`, and settles at `.`.
async fn spell(ctx: &Context, letters: &str) -> Res<()> {
    run(ctx, Title::new("spelling"), async { Ok(()) }, async |run, ()| steps(run, letters).await).await
}

async fn steps(run: &Run<'_>, letters: &str) -> Res<()> {
    for letter in letters.chars() {
        let work = async |_: &Step<'_>| match letter {
            '?' => Err(Fail::state("it has failed", "as told")),
            '.' => run.settle(),
            '^' => {
                run.ctx.cancel();
                std::future::pending().await
            }
            _ => run.on_failure(&Letter(letter)),
        };
        run.step("letter", letter, work).await?;
    }
    Ok(())
}

#[tokio::test]
async fn changes_are_undone_newest_first_unless_they_are_settled() {
    for (letters, expected, code) in [
        ("abc", "", None),
        ("abc?d", "cba", Some(Code::WrongState)),
        ("a.bc?", "cb", Some(Code::WrongState)),
        ("ab^c", "ba", Some(Code::Interrupted)),
        ("a!b?", "ba", Some(Code::WrongState)),
    ] {
        let (ctx, _home) = context("order");
        let fail = spell(&ctx, letters).await.err();
        assert_eq!((undone(&ctx).as_str(), fail.as_ref().map(|it| it.code)), (expected, code), "{letters}");
        assert_eq!(fail.is_some_and(|it| it.why.contains("NOT undone")), letters.contains('!'));
        assert!(!journal::file(&ctx.place, "json").exists(), "{letters}");
    }
}

#[tokio::test]
async fn a_nested_operation_undoes_only_its_own_changes_and_others_stay_out() {
    let (mut ctx, _home) = context("nested");
    ctx.timeout = Some(Duration::ZERO);
    let other = ctx.at(Place { name: "b".into(), ..ctx.place.clone() });
    let outer = async |run: &Run<'_>, ()| {
        steps(run, "a").await?;
        spell(&ctx, "b").await?;
        spell(&ctx, "c.d?").await.expect_err("it fails");
        spell(&other, "e?").await.expect_err("it fails");
        let beside = HELD.scope(Vec::new(), spell(&ctx, "f?")).await.expect_err("it is kept out");
        assert_eq!((beside.code, beside.what.as_str()), (Code::TimedOut, "the outer one is running"));
        steps(run, "g?").await
    };
    run(&ctx, Title::new("outer one"), async { Ok(()) }, outer).await.expect_err("it fails");
    assert_eq!(undone(&ctx), "dega");
}

#[tokio::test]
async fn the_next_operation_undoes_an_abandoned_one_before_its_check() {
    let (ctx, _home) = context("abandoned");
    let (at_end, reached) = tokio::sync::oneshot::channel();
    let abandoned = run(&ctx, Title::new("first"), async { Ok(()) }, async |run, ()| {
        steps(run, "a!b").await?;
        at_end.send(()).expect("the test waits");
        std::future::pending::<Res<()>>().await
    });
    tokio::select! {
        _ = abandoned => unreachable!("it never ends"),
        _ = reached => {}
    }
    let seen = run(&ctx, Title::new("second"), async { Ok(undone(&ctx)) }, async |_, seen| Ok(seen)).await;
    assert_eq!(seen.as_deref(), Ok("ba"));
}

#[tokio::test]
async fn a_damaged_journal_is_reported_and_kept() {
    let (ctx, _home) = context("damaged");
    spell(&ctx, "").await.and_then(|()| journal::set_note(&ctx.place, Some(&Letter('n')))).expect("a note");
    let path = journal::file(&ctx.place, "json");
    let sound = std::fs::read_to_string(&path).expect("a journal");
    let cut = (0..sound.len()).map(|length| sound[..length].to_owned());
    for text in cut.chain(["{}".into(), "null".into(), sound.replace("\"format\":1", "\"format\":2")]) {
        std::fs::write(&path, &text).expect("it is ours");
        let fail = spell(&ctx, "a?").await.expect_err("it is refused");
        assert!(fail.what.contains("a.json") && journal::finding(&ctx).is_some(), "{text}: {fail}");
        assert!(journal::note::<Letter>(&ctx.place).is_err() && undone(&ctx).is_empty());
        assert_eq!(std::fs::read_to_string(&path).ok(), Some(text));
    }
}

#[tokio::test]
async fn a_note_does_not_hold_for_the_next_cluster_of_that_name() {
    let (ctx, _home) = context("note");
    let make =
        || crate::cluster::Cluster::new(13_300).and_then(|mut it| it.save(&ctx.place)).expect("a file");
    let noted = || journal::note::<Letter>(&ctx.place).expect("it is sound").map(|letter| letter.0);
    make();
    spell(&ctx, "").await.and_then(|()| journal::set_note(&ctx.place, Some(&Letter('n')))).expect("a note");
    spell(&ctx, "a?").await.expect_err("it fails");
    assert_eq!(noted(), Some('n'));
    make();
    assert_eq!(noted(), None);
}
