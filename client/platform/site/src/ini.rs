//! Adapts a project's `php.ini` and `.environment` to the site.
//!
//! PHP and the shell read the texts themselves, so constants, variables and quotes keep their meaning. Only the cloud's
//! directory `/app` is replaced, and the few settings that the site needs are left out.

use crate::cloud::Cloud;
use crate::description::Kind;
use crate::layout::Layout;
use plait_control::fail::Res;
use plait_control::home;
use std::path::PathBuf;

/// The name of the adapted `.environment`.
pub(crate) const SCRIPT: &str = "environment.sh";

/// The settings of a `php.ini` that are left out, each with the reason.
pub const LEFT_OUT: [(&str, &str); 2] = [
    ("open_basedir", "the mounts are links that lead out of the application"),
    ("sendmail_path", "a rehearsal sends no mail"),
];

/// A line of a `php.ini`. A value in quotes may go on over further lines, which are part of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line<'a> {
    pub number: usize,
    pub text: &'a str,
    /// The name before `=`, or all of a line without one. It is empty for comments and sections.
    pub name: &'a str,
    /// All that follows the `=`.
    pub value: Option<&'a str>,
}

/// The length of the first line of `text`, with the lines that its quotes span.
fn line_length(text: &str) -> usize {
    let first = text.find('\n').map_or(text.len(), |at| at + 1);
    let Some(equals) = text[..first].find(['=', ';']).filter(|at| text[*at..].starts_with('=')) else {
        return first;
    };
    let (mut quote, mut letters) = (None, text.char_indices().skip_while(|(at, _)| *at <= equals));
    while let Some((at, letter)) = letters.next() {
        match (quote, letter) {
            (None, ';' | '\n') => return text[at..].find('\n').map_or(text.len(), |end| at + end + 1),
            (None, '"' | '\'') => quote = Some(letter),
            // PHP lets a path end with a backslash.
            (Some('"'), '\\') if !text[at + 1..].starts_with("\"\n") => drop(letters.next()),
            (Some(open), _) if open == letter => quote = None,
            _ => {}
        }
    }
    if quote.is_some() { first } else { text.len() }
}

pub fn lines(mut rest: &str) -> Vec<Line<'_>> {
    let (mut all, mut number) = (Vec::new(), 1);
    while !rest.is_empty() {
        let text;
        (text, rest) = rest.split_at(line_length(rest));
        let (name, after) = text.split_at(text.find(['=', ';']).unwrap_or(text.len()));
        let name = Some(name.trim()).filter(|name| !name.starts_with(['#', '['])).unwrap_or_default();
        all.push(Line { number, text, name, value: after.strip_prefix('=') });
        number += text.matches('\n').count();
    }
    all
}

/// Replaces `/app` where a path begins with it. `top` gives the replacement, and gets the text before that place.
pub(crate) fn with_top(text: &str, top: impl Fn(&str) -> String) -> String {
    let (mut done, mut copied) = (String::new(), 0);
    for (at, found) in text.match_indices("/app") {
        let (before, after) = (&text[..at], &text[at + found.len()..]);
        let is_gap = |c: char| c.is_whitespace() || "\"':;=,".contains(c);
        let begins = before.chars().next_back().is_none_or(is_gap);
        if begins && after.chars().next().is_none_or(|c| is_gap(c) || c == '/') {
            done += &(text[copied..at].to_owned() + &top(before));
            copied = at + found.len();
        }
    }
    done + &text[copied..]
}

/// Lets `/app` lead to the release. PHP and the shell write a variable in the same way, and expand none in single quotes.
fn in_release(line: &str) -> String {
    const TOP: &str = "\"${MAGENTO_CLOUD_APP_DIR}\"";
    with_top(line, |before| {
        let open = |quote: Option<char>, letter| match (quote, letter) {
            (None, '"' | '\'') => Some(letter),
            _ => quote.filter(|open| *open != letter),
        };
        match before.chars().fold(None, open) {
            Some('\'') => format!("'{TOP}'"),
            Some(_) => TOP.trim_matches('"').to_owned(),
            None => TOP.to_owned(),
        }
    })
}

/// The directory with the adapted files. It belongs to the release, because a deploy hook needs them while PHP-FPM still has
/// those of the release before.
pub(crate) fn dir(layout: &Layout) -> PathBuf {
    layout.site.copies(&layout.place).join("settings")
}

/// Writes the adapted files, if the site is a project's.
pub(crate) fn write(layout: &Layout) -> Res<()> {
    let (Some(cloud), dir) = (layout.site.cloud(), dir(layout)) else { return Ok(()) };
    let script: String = cloud.environment_script.split_inclusive('\n').map(in_release).collect();
    home::make_dir(&dir)?;
    home::replace(&dir.join(SCRIPT), &script)?;
    home::replace(&dir.join("project.ini"), &of_project(cloud, layout.site.application.kind()))
}

/// True if a project gives this setting a value.
pub(crate) fn sets(cloud: &Cloud, name: &str) -> bool {
    cloud.ini.contains_key(name)
        || lines(&cloud.php_ini).iter().any(|it| it.name == name && it.value.is_some())
}

/// True if a variable of the project takes the place of this setting of its `php.ini`. Extensions add up.
pub fn is_replaced(cloud: &Cloud, name: &str) -> bool {
    cloud.ini.contains_key(name) && !name.ends_with("extension")
}

/// The lines that a project adds to the site's settings. Its variables count more than its `php.ini`.
fn of_project(cloud: &Cloud, kind: Kind) -> String {
    // Plait prepends a file of its own to Magento, which then includes the project's.
    let renamed = |name: &str| match (name, kind) {
        ("auto_prepend_file", Kind::Magento) => "plait.auto_prepend_file".to_owned(),
        _ => name.to_owned(),
    };
    let mut text = String::new();
    for (at, (name, value)) in cloud.ini.iter().enumerate() {
        // PHP computes a mask such as `E_ALL & ~E_NOTICE` only if it has no quotes.
        let is_part = |c: char| c.is_ascii_uppercase() || "_&|^~() ".contains(c);
        text += &match name == "error_reporting" && value.chars().all(is_part) {
            true => format!("{name} = {value}\n"),
            false => format!("{} = \"${{PLAIT_INI_{at}}}\"\n", renamed(name)),
        };
    }
    for line in lines(&cloud.php_ini) {
        match line.value.filter(|_| !line.name.is_empty()) {
            Some(_)
                if is_replaced(cloud, line.name) || LEFT_OUT.iter().any(|(name, _)| *name == line.name) => {}
            // PHP takes no empty text in single quotes before another text.
            Some(value) => {
                text += &format!(
                    "{} ={}",
                    renamed(line.name),
                    in_release(value).replace("''\"$", "\"$").replace("}\"''", "}\"")
                )
            }
            // PHP knows no comments with `#`, and may stop reading at one.
            None if line.text.trim_start().starts_with(';') => {}
            None => text += line.text,
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn adapted(php_ini: &str, kind: Kind) -> String {
        let ini = [("max_input_vars", "5"), ("error_reporting", "E_ALL & ~E_NOTICE")];
        let ini = ini.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let text = of_project(&Cloud { ini, php_ini: php_ini.to_owned(), ..Cloud::default() }, kind);
        let variables = "error_reporting = E_ALL & ~E_NOTICE\nmax_input_vars = \"${PLAIT_INI_1}\"\n";
        text.strip_prefix(variables).expect("they come first").replace("${MAGENTO_CLOUD_APP_DIR}", "TOP")
    }

    #[test]
    fn only_the_clouds_own_directory_is_replaced() {
        for (line, wanted) in [
            ("a = /app/x.php", "a = \"TOP\"/x.php"),
            ("a=\".:/app:/application:/srv/app/x\"", "a =\".:TOP:/application:/srv/app/x\""),
            ("a = '/app/x'", "a = \"TOP\"'/x'"),
            ("a = '.:/app'", "a = '.:'\"TOP\""),
            ("a = http://h/app/x", "a = http://h/app/x"),
        ] {
            assert_eq!(adapted(line, Kind::Other), wanted);
        }
    }

    #[test]
    fn a_setting_is_kept_unless_a_variable_or_the_site_has_it() {
        let text = "; it's a = b\n[PHP]\nmax_input_vars = 9\nsendmail_path = x\n  auto_prepend_file=a\n";
        assert_eq!(adapted(text, Kind::Other), "[PHP]\nauto_prepend_file =a\n");
        assert_eq!(adapted(text, Kind::Magento), "[PHP]\nplait.auto_prepend_file =a\n");
    }

    #[test]
    fn a_value_in_quotes_may_have_several_lines() {
        let found = lines("a = \"x\nb = \\\" y\" ; it's\n# c = 1\nd\ne = 'open\nf = 1");
        let found: Vec<_> = found.iter().map(|it| (it.number, it.name, it.value.is_some())).collect();
        assert_eq!(found, [(1, "a", true), (3, "", true), (4, "d", false), (5, "e", true), (6, "f", true)]);
    }
}
