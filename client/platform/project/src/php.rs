//! Finds the settings of PHP in a project that have no effect here. It asks the installed PHP which ones it has.

use crate::files::{Files, Remark};
use plait_control::home::Place;
use plait_site::{ini, tools};
use serde::Deserialize;
use std::io::Write;
use std::process::{Command, Stdio};

/// Parses its input as a `php.ini`, without applying it.
const ASK: &str = r#"$ini = @parse_ini_string(stream_get_contents(STDIN));
echo "\n", json_encode([
    'names' => array_keys(ini_get_all()), 'extensions' => scandir(ini_get('extension_dir')) ?: [],
    'error' => $ini === false ? error_get_last()['message'] : null,
], JSON_INVALID_UTF8_SUBSTITUTE);"#;
/// The beginnings of the names that only PHP-FPM has, or that PHP reads without listing them.
const UNLISTED: [&str; 4] = ["cgi.", "fastcgi.", "fpm.", "engine"];

#[derive(Debug, Deserialize)]
struct Php {
    names: Vec<String>,
    /// The files in its directory of extensions.
    extensions: Vec<String>,
    error: Option<String>,
}

fn ask(place: &Place, files: &Files) -> Option<Php> {
    let mut php = Command::new(tools::php_for(place, &files.cloud)?);
    php.args(["-r", ASK]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = php.spawn().ok()?;
    let written = child.stdin.take()?.write_all(files.cloud.php_ini.as_bytes());
    let output = child.wait_with_output().ok().filter(|_| written.is_ok())?;
    serde_json::from_str(String::from_utf8_lossy(&output.stdout).lines().next_back()?).ok()
}

impl Php {
    /// The reason why this PHP has no use for a setting.
    fn lack(&self, name: &str, value: &str) -> Option<String> {
        if ["extension", "zend_extension"].contains(&name) {
            let file = value.split(';').next().unwrap_or_default().trim().trim_matches(['"', '\'']);
            let is_there =
                self.extensions.iter().any(|it| it == file || it.strip_suffix(".so") == Some(file));
            return (!is_there && !std::path::Path::new(file).is_file())
                .then(|| format!("{file} is not installed"));
        }
        let is_known =
            self.names.iter().any(|it| it == name) || UNLISTED.iter().any(|it| name.starts_with(it));
        (!is_known).then(|| "the installed PHP has no such setting".to_owned())
    }

    /// The line at which PHP stops reading, and its complaint.
    fn stop(&self) -> Option<(usize, &str)> {
        let (complaint, line) = self.error.as_deref()?.trim().rsplit_once(" in Unknown on line ")?;
        Some((line.parse().ok()?, complaint))
    }
}

/// Returns the settings without effect, and a warning if PHP can't read the `php.ini` to its end.
pub fn remarks(place: &Place, files: &Files) -> (Vec<Remark>, Option<Remark>) {
    let (cloud, lines) = (&files.cloud, ini::lines(&files.cloud.php_ini));
    let php = if lines.is_empty() && cloud.ini.is_empty() { None } else { ask(place, files) };
    let lack = |name: &str, value: &str| php.as_ref()?.lack(name, value);
    let remark = |line: usize, text: String| Remark { at: format!("php.ini:{line}"), text };
    let mut unused = Vec::new();
    for line in lines.iter().filter(|line| !line.name.is_empty()) {
        let left_out = ini::LEFT_OUT.iter().find(|(name, _)| *name == line.name);
        let why = match (line.value, left_out) {
            (None, _) => Some("it has no `=`".to_owned()),
            (_, Some((_, why))) => Some((*why).to_owned()),
            _ if ini::is_replaced(cloud, line.name) => Some("variables.php sets it too".to_owned()),
            (Some(value), None) => lack(line.name, value),
        };
        unused.extend(why.map(|why| remark(line.number, format!("{}: {why}", line.name.escape_debug()))));
    }
    for (name, value) in &cloud.ini {
        let text = lack(name, value).map(|why| format!("variables.php.{name}: {why}"));
        unused.extend(text.map(|text| Remark { at: files.setting_at[name].clone(), text }));
    }
    let stop = php.as_ref().and_then(Php::stop);
    (unused, stop.map(|(line, why)| remark(line, format!("PHP stops reading the file here: {why}"))))
}
