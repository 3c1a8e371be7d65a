//! The collations of languages, and those that tell accents or cases apart. Version 2 of the rules has added them.
//!
//! A language can weigh two letters as one, and an accent counts only if all letters are equal. So most of these collations
//! weigh whole texts, by Unicode's rules for the language (CLDR, from ICU4X). The older ones of Latin letters have an `alphabet`.
//! Invariant: as in `weights`, the keys never change.

use super::Charset::{Latin1, Utf8mb3, Utf8mb4};
use super::alphabet::Alphabet;
use super::{Entry, Order, padded, unpadded, weights};
use icu_collator::CollatorBorrowed;
use icu_collator::options::{CollatorOptions, Strength};
use icu_locale_core::Locale;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::OnceLock;

pub struct Language {
    /// The name of a locale, or the rules of an alphabet.
    locale: &'static str,
    strength: Strength,
    rules: OnceLock<Rules>,
}

enum Rules {
    Unicode(Box<CollatorBorrowed<'static>>),
    Older(Alphabet),
}

impl Language {
    fn rules(&self) -> &Rules {
        self.rules.get_or_init(|| {
            if self.locale.contains(['<', '=']) {
                return Rules::Older(Alphabet::new(self.locale));
            }
            let mut options = CollatorOptions::default();
            options.strength = Some(self.strength);
            let locale = Locale::try_from_str(self.locale).expect("the list has valid names");
            Rules::Unicode(Box::new(
                CollatorBorrowed::try_new(locale.into(), options).expect("all languages are compiled in"),
            ))
        })
    }

    /// The special letters of an older collation; `None` if it follows Unicode's rules.
    pub fn alphabet(&self) -> Option<&Alphabet> {
        if let Rules::Older(alphabet) = self.rules() { Some(alphabet) } else { None }
    }

    /// Unicode has no rules for classical Latin, in which J is a form of I, and V a form of U.
    fn spelled<'t>(&self, text: &'t str) -> Cow<'t, str> {
        const FORMS: [(char, &str); 4] =
            [('J', "I\u{338}"), ('j', "i\u{338}"), ('V', "U\u{338}"), ('v', "u\u{338}")];
        match self.locale {
            "la" => FORMS.iter().fold(text.to_owned(), |text, (from, to)| text.replace(*from, to)).into(),
            _ => text.into(),
        }
    }

    pub fn key(&self, text: &str) -> Vec<u8> {
        let mut key = Vec::with_capacity(text.len() + 8);
        match self.rules() {
            Rules::Unicode(collator) => {
                let Ok(()) = collator.write_sort_key_to(&self.spelled(text), &mut key);
            }
            Rules::Older(alphabet) => alphabet.push(&mut key, text),
        }
        key
    }

    pub fn compare(&self, a: &str, b: &str) -> Ordering {
        match self.rules() {
            Rules::Unicode(collator) => collator.compare(&self.spelled(a), &self.spelled(b)),
            Rules::Older(_) => self.key(a).cmp(&self.key(b)),
        }
    }

    pub fn same(&self, a: char, b: char) -> bool {
        self.compare(a.encode_utf8(&mut [0; 4]), b.encode_utf8(&mut [0; 4])).is_eq()
    }
}

macro_rules! language {
    ($locale:literal, $strength:ident) => {{
        static IT: Language =
            Language { locale: $locale, strength: Strength::$strength, rules: OnceLock::new() };
        Order::Language(&IT)
    }};
}

/// Lists single collations, and then the languages. A language has its name in MySQL, two numbers, and its locale or alphabet. The
/// numbers of an older one are for utf8mb3 and utf8mb4, and those of a newer one for `ai_ci` and `as_cs`.
macro_rules! entries {
    (
        [$($single:expr,)*]
        older { $($old:literal $mb3:literal $mb4:literal $old_locale:literal,)* }
        newer { $($new:literal $ci:literal $cs:literal $locale:literal,)* }
    ) => {
        [
            $($single,)*
            $(padded(concat!("utf8mb3_", $old, "_ci"), $mb3, Utf8mb3, language!($old_locale, Primary)),)*
            $(padded(concat!("utf8mb4_", $old, "_ci"), $mb4, Utf8mb4, language!($old_locale, Primary)),)*
            $(unpadded(concat!("utf8mb4_", $new, "_0900_ai_ci"), $ci, Utf8mb4, language!($locale, Primary)),)*
            $(unpadded(concat!("utf8mb4_", $new, "_0900_as_cs"), $cs, Utf8mb4, language!($locale, Tertiary)),)*
        ]
    };
}

pub const COUNT: usize = 113;

pub static ENTRIES: [Entry; COUNT] = entries! {
    [
        padded("latin1_german1_ci", 5, Latin1, Order::Weights(&weights::GERMAN1)),
        padded("latin1_danish_ci", 15, Latin1, Order::Weights(&weights::DANISH)),
        padded("latin1_german2_ci", 31, Latin1, Order::Weights(&weights::GERMAN2)),
        padded("latin1_general_ci", 48, Latin1, Order::Weights(&weights::WESTERN_CI)),
        padded("latin1_general_cs", 49, Latin1, Order::Weights(&weights::WESTERN_CS)),
        padded("latin1_spanish_ci", 94, Latin1, Order::Weights(&weights::SPANISH)),
        padded("utf8mb3_tolower_ci", 76, Utf8mb3, Order::Weights(&weights::LOWER)),
        padded("utf8mb3_general_mysql500_ci", 223, Utf8mb3, Order::Weights(&weights::GENERAL_500)),
        unpadded("utf8mb4_0900_as_cs", 278, Utf8mb4, language!("und", Tertiary)),
        unpadded("utf8mb4_0900_as_ci", 305, Utf8mb4, language!("und", Secondary)),
        unpadded("utf8mb4_ja_0900_as_cs", 303, Utf8mb4, language!("ja", Tertiary)),
        unpadded("utf8mb4_ja_0900_as_cs_ks", 304, Utf8mb4, language!("ja", Quaternary)),
        unpadded("utf8mb4_zh_0900_as_cs", 308, Utf8mb4, language!("zh", Tertiary)),
    ]
    older {
        "icelandic" 193 225 "a<á d<ð e<é i<í o<ó u<ú y<ý z<þ<ä,æ<ö,ø<å",
        "latvian" 194 226 "c<č g<ģ i<y k<ķ l<ļ n<ņ r<ŗ s<š z<ž",
        "romanian" 195 227 "a<ă<â i<î s<ş,ș t<ţ,ț",
        "slovenian" 196 228 "c<č s<š z<ž",
        "polish" 197 229 "a<ą c<ć e<ę l<ł n<ń o<ó s<ś z<ź<ż",
        "estonian" 198 230 "s<š<z<ž w<õ<ä<ö<ü",
        "spanish" 199 231 "n<ñ",
        "swedish" 200 232 "y=ü z<å<ä,æ<ö,ø",
        "turkish" 201 233 "c<ç g<ğ h<ı o<ö s<ş u<ü",
        "czech" 202 234 "c<č h<ch r<ř s<š z<ž",
        "danish" 203 235 "y=ü,ű z<ä,æ<ö,ø,ő<å,aa",
        "lithuanian" 204 236 "c=ch c<č i=y s<š z<ž",
        "slovak" 205 237 "a<ä c<č h<ch o<ô s<š z<ž",
        "spanish2" 206 238 "c<ch l<ll n<ñ",
        "roman" 207 239 "i=j v=u",
        "persian" 208 240 "fa",
        "esperanto" 209 241 "c<ĉ g<ĝ h<ĥ j<ĵ s<ŝ u<ŭ",
        "hungarian" 210 242 "o<ö,ő u<ü,ű",
        "sinhala" 211 243 "si",
        "german2" 212 244 "ae=ä,æ oe=ö ue=ü",
        "croatian" 213 245 "c<č<ć d<ǆ,ǅ,dž,dŽ<đ l<ǉ,ǈ,lj,lJ n<ǌ,ǋ,nj,nJ s<š z<ž",
        "vietnamese" 215 247 "a<ă,ắ,ằ,ẳ,ẵ,ặ<â,ấ,ầ,ẩ,ẫ,ậ d<đ e<ê,ế,ề,ể,ễ,ệ o<ô,ố,ồ,ổ,ỗ,ộ<ơ,ớ,ờ,ở,ỡ,ợ u<ư,ứ,ừ,ử,ữ,ự",
    }
    newer {
        "de_pb" 256 279 "de-u-co-phonebk",
        "is" 257 280 "is",
        "lv" 258 281 "lv",
        "ro" 259 282 "ro",
        "sl" 260 283 "sl",
        "pl" 261 284 "pl",
        "et" 262 285 "et",
        "es" 263 286 "es",
        "sv" 264 287 "sv",
        "tr" 265 288 "tr",
        "cs" 266 289 "cs",
        "da" 267 290 "da",
        "lt" 268 291 "lt",
        "sk" 269 292 "sk",
        "es_trad" 270 293 "es-u-co-trad",
        "la" 271 294 "la",
        "eo" 273 296 "eo",
        "hu" 274 297 "hu",
        "hr" 275 298 "hr",
        "vi" 277 300 "vi",
        "ru" 306 307 "ru",
        "nb" 310 311 "no",
        "nn" 312 313 "no",
        "sr_latn" 314 315 "sr-Latn",
        "bs" 316 317 "bs",
        "bg" 318 319 "bg",
        "gl" 320 321 "gl",
        "mn_cyrl" 322 323 "mn",
    }
};
