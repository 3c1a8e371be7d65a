//! The parsers of files that people write: SQL scripts, and histories in EDN.

use plait_base::lexer::Backslash;
use plait_base::lexer::{Kind, Lexer};
use plait_check::{Ask, Format, Workload};
use plait_wire::mysql::{literal, split};

const COMMANDS: &str = "charset clear connect delimiter ego exit go help nopager notee nowarning pager print prompt quit rehash \
                        sandbox status tee use warnings";

/// True if the client would take a part of the script for one of its commands, or for a comment where the server would not.
fn has_command(script: &[u8]) -> bool {
    let mut is_first = true;
    Lexer::resume(script, 0).filter(|token| token.kind != Kind::Comment).any(|token| {
        let text = &script[token.start..token.end];
        let is_command = COMMANDS.split(' ').any(|name| name.as_bytes().eq_ignore_ascii_case(text));
        let was_first = std::mem::replace(&mut is_first, text == b";");
        text == b"\\" || was_first && (is_command || script[token.start..].starts_with(b"--"))
    })
}

fn with_line_feeds(script: &[u8]) -> Vec<u8> {
    let is_kept = |at: &usize| !script[*at..].starts_with(b"\r\n");
    (0..script.len()).filter(is_kept).map(|at| script[at]).collect()
}

/// No statement has a quote or comment that is open, and none makes the conversion to text panic. Without the client's own commands,
/// the statements together have the same tokens as the whole script, so nothing that was a comment runs.
pub fn sql_script(script: &[u8]) {
    let Ok(statements) = split::all(script) else { return };
    let tokens = |bytes: &[u8]| -> Vec<Vec<u8>> {
        let code =
            Lexer::resume(bytes, 0).filter(|token| !matches!(token.kind, Kind::Comment | Kind::Sign(b';')));
        let mut all: Vec<_> = code.map(|token| bytes[token.start..token.end].to_vec()).collect();
        all.retain(|token| !token[0].is_ascii_control());
        all
    };
    let has = |part: &[u8]| script.windows(part.len()).any(|bytes| bytes.eq_ignore_ascii_case(part));
    let is_old_macintosh = has(b"\r") && !has(b"\n");
    // The lexer leaves the end of `/*! … */` to the parser, and `--` at the end of a text begins a comment.
    if !(is_old_macintosh
        || has_command(script)
        || [&b"\xef\xbb\xbf"[..], b"*/*", b"--;"].into_iter().any(has))
    {
        assert_eq!(
            statements.iter().flat_map(|statement| tokens(&statement.bytes)).collect::<Vec<_>>(),
            tokens(&with_line_feeds(script))
        );
    }
    for statement in statements {
        assert!(has(b"*/*") || Lexer::resume(&statement.bytes, 0).all(|token| token.kind != Kind::Unclosed));
        let was_text = std::str::from_utf8(&statement.bytes).is_ok();
        assert!(literal::text(statement.bytes, Backslash::Escape).is_ok() || !was_text);
    }
}

pub fn sql_scripts() -> Vec<Vec<u8>> {
    vec![
        b"DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 5--1; SELECT 'a;\nb', `c``;`, \"\\\"\" # d;\r\n;/* e; */".to_vec(),
        b"/*!40101 SET a = 1 */;\nINSERT INTO t VALUES (_binary'\xff\\0\\%''');".to_vec(),
        b"\xef\xbb\xbf/*M!999999\\- sandbox */\nDELIMITER $$\nBEGIN a; END$$\ndelimiter ;\n".to_vec(),
    ]
}

/// A history is judged, or refused with a line that it has.
pub fn edn(history: &[u8]) {
    for workload in [Workload::ListAppend, Workload::Counter] {
        let ask =
            Ask { workload, model: workload.model(), format: Some(Format::Edn), total: None, exact: false };
        if let Err(bad) = plait_check::check(history, &ask) {
            assert!((1..=history.split(|byte| *byte == b'\n').count()).contains(&bad.line), "{bad}");
        }
    }
}

pub fn histories() -> Vec<Vec<u8>> {
    let lists = "[#jepsen.history.Op{:index 0, :type :invoke, :process 0, :f :txn, :value [[:append 1 2] [:r 1 nil]]}\n\
        #_ {:a \\b} ; comment\n^:meta {:index 1N :type :ok :process 0.0 :f :txn :value [[:append 1 2] [:r 1 (2)]] :e \"\\u00e9\\n\"}]";
    let counter = "{:type :invoke :process 1 :f :add :value 3 :t 1/2}\n{:type :info :process :nemesis :value #{1.5M}}\n\
        {:type :ok :process 1 :f :add :value 3}\n{:type :invoke :process 1 :f :read}\n{:type :ok :process 1 :f :read :value 3}";
    vec![lists.into(), counter.into()]
}
