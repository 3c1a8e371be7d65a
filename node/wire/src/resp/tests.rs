//! The parser reads the same commands no matter how the input is split, and no input makes it panic.

use super::*;
use proptest::prelude::*;

/// Feeds `parts` one after the other, and returns the commands with their arguments.
fn read(parts: &[&[u8]], limits: Limits) -> Result<Vec<Vec<Vec<u8>>>, Error> {
    let (mut parser, mut buffer, mut all) = (Parser::default(), Vec::new(), Vec::new());
    for part in parts {
        buffer.extend_from_slice(part);
        let mut commands = Commands::default();
        let taken = parser.parse(&mut buffer, limits, &mut commands)?;
        let mut from = 0;
        for end in &commands.ends {
            let own = &commands.arguments[from..*end as usize];
            all.push(own.iter().map(|(a, b)| buffer[*a as usize..*b as usize].to_vec()).collect());
            from = *end as usize;
        }
        buffer.drain(..taken);
    }
    Ok(all)
}

fn all(bytes: &[u8]) -> Result<Vec<Vec<Vec<u8>>>, Error> {
    read(&[bytes], Limits::DEFAULT)
}

fn words(list: &[&[&str]]) -> Vec<Vec<Vec<u8>>> {
    list.iter().map(|command| command.iter().map(|word| word.as_bytes().to_vec()).collect()).collect()
}

#[test]
fn commands_are_read() {
    assert_eq!(
        all(b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\n$4\r\nPING\r\n*0\r\n"),
        Ok(words(&[&["GET", "k"], &["PING"]]))
    );
    assert_eq!(
        all(b"PING\r\n\r\nset  a\t\"b\\x41 \\n\" 'c\\'d'\n"),
        Ok(words(&[&["PING"], &["set", "a", "bA \n", "c'd"]]))
    );
    assert_eq!(all(b"*1\r\n$3\r\nab"), Ok(Vec::new()));
}

#[test]
fn errors_are_those_of_redis() {
    let why = |bytes: &[u8]| all(bytes).expect_err("it is malformed").0;
    assert_eq!(why(b"*x\r\n"), "invalid multibulk length");
    assert_eq!(why(b"*3000000000\r\n"), "invalid multibulk length");
    assert_eq!(why(b"*1\r\nfoo\r\n"), "expected '$', got 'f'");
    assert_eq!(why(b"*1\r\n$-10\r\n"), "invalid bulk length");
    assert_eq!(why(b"*1\r\n$2000000000\r\n"), "invalid bulk length");
    assert_eq!(why(b"set \"a\"b\r\n"), "unbalanced quotes in request");
    assert_eq!(why(b"set 'a\r\n"), "unbalanced quotes in request");
    assert_eq!(why(&[b'a'; 70_000]), "too big inline request");
    assert_eq!(why(&[b'*'; 70_000]), "too big mbulk count string");
    let stranger = |bytes: &[u8]| read(&[bytes], Limits::STRANGER).expect_err("it is too much").0;
    assert_eq!(stranger(b"*100\r\n"), "unauthenticated multibulk length");
    assert_eq!(stranger(b"*1\r\n$100000\r\n"), "unauthenticated bulk length");
}

/// A client may send its login and a large command together.
#[test]
fn a_login_comes_before_the_command_behind_it() {
    let mut bytes = b"*1\r\n$4\r\nAUTH\r\n*50\r\n".to_vec();
    let (mut parser, mut commands) = (Parser::default(), Commands::default());
    let taken = parser.parse(&mut bytes, Limits::STRANGER, &mut commands).expect("the login is complete");
    assert_eq!((taken, commands.ends.len()), (14, 1));
    bytes.drain(..taken);
    assert_eq!(parser.parse(&mut bytes, Limits::DEFAULT, &mut commands), Ok(0));
    let mut broken = b"PING\r\n*x\r\n".to_vec();
    assert_eq!(Parser::default().parse(&mut broken, Limits::DEFAULT, &mut commands), Ok(6));
}

#[test]
fn numbers_look_as_in_c() {
    let cases = [
        (3.0, "3"),
        (3.1, "3.1000000000000001"),
        (-0.5, "-0.5"),
        (1e17, "1e+17"),
        (12_345_678_901_234_567.0, "12345678901234568"),
        (1e-5, "1.0000000000000001e-05"),
        (0.0001, "0.0001"),
        (f64::NEG_INFINITY, "-inf"),
    ];
    for (n, text) in cases {
        assert_eq!(double(n), text);
    }
}

proptest! {
    #[test]
    fn how_bytes_are_divided_does_not_matter(
        commands in prop::collection::vec(prop::collection::vec(prop::collection::vec(any::<u8>(), 0..20), 1..5), 0..6),
        cuts in prop::collection::vec(1_usize..30, 0..40),
    ) {
        let mut bytes = Vec::new();
        for command in &commands {
            bytes.extend(format!("*{}\r\n", command.len()).into_bytes());
            for argument in command {
                bytes.extend(format!("${}\r\n", argument.len()).into_bytes());
                bytes.extend_from_slice(argument);
                bytes.extend_from_slice(b"\r\n");
            }
        }
        let (mut parts, mut rest) = (Vec::new(), &bytes[..]);
        for cut in cuts {
            let (head, tail) = rest.split_at(cut.min(rest.len()));
            parts.push(head);
            rest = tail;
        }
        parts.push(rest);
        prop_assert_eq!(read(&parts, Limits::DEFAULT), Ok(commands));
    }

    /// Bytes that arrive one by one never take the fast path, so this compares the two paths.
    #[test]
    fn a_damaged_command_is_read_in_the_same_way_on_both_paths(at in 0_usize..31, byte in "[-0-9*$x\r\n]") {
        let mut bytes = *b"*2\r\n$3\r\nGET\r\n$11\r\nhello world\r\n";
        bytes[at] = byte.as_bytes()[0];
        let singly: Vec<&[u8]> = bytes.chunks(1).chain([&[][..]]).collect();
        prop_assert_eq!(read(&[&bytes, &[]], Limits::DEFAULT), read(&singly, Limits::DEFAULT));
    }

    #[test]
    fn no_bytes_panic(bytes: Vec<u8>) {
        let _ = all(&bytes);
    }
}

#[test]
fn only_whole_commands_that_set_up_a_connection_may_be_repeated() {
    for yes in ["*2\r\n$4\r\nAUTH\r\n$1\r\nx\r\n", "hello 3\r\nCLIENT SetName a\r\nselect 1\r\nPING\r\n"] {
        assert!(only_sets_up(yes.as_bytes()), "{yes}");
    }
    for no in ["AUTH x\r\nINCR n\r\n", "AUTH x\r\nIN", "CLIENT\r\n", "CLIENT KILL ID 1\r\n", "PING\r\n*x\r\n"]
    {
        assert!(!only_sets_up(no.as_bytes()), "{no}");
    }
}

#[test]
fn the_format_of_a_text_cannot_add_an_answer() {
    for (format, shown) in [("txt:a\r\n+OK", "txt"), ("", "   ")] {
        let mut reply = Reply::new(true);
        reply.verbatim(format, b"b");
        assert_eq!(reply.bytes, format!("=5\r\n{shown}:b\r\n").as_bytes());
    }
}
