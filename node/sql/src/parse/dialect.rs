//! The SQL dialect: the parser library's MySQL dialect, corrected to use MySQL's operator precedence.
//!
//! By default the parser uses PostgreSQL's precedence: `^` is lower than `*`, XOR is higher than `=`, and
//! `||` is equal to `*`. So `3*2^2` would be 4 instead of 0, and `1=1 XOR 2=3` would be false.
//! Source: MariaDB's `sql_yacc.yy`, "Operator precedence".

use crate::parse::rows::is;
use crate::parse::text::NESTING_MAX;
use crate::parse::{chains, forms};
use sqlparser::ast::Expr;
use sqlparser::dialect::{BindPlaceholderStyle, Dialect, MySqlDialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};
use std::any::TypeId;
use std::collections::BTreeSet;
use std::sync::Mutex;

/// The dialect of all statements.
#[derive(Debug, Default)]
pub struct MySql(MySqlDialect, Option<Mutex<BTreeSet<usize>>>);

impl MySql {
    pub const fn new() -> MySql {
        MySql(MySqlDialect {}, None)
    }

    /// The positions of the tokens at which an expression begins. `read` parses the tokens, as far as it can.
    pub fn starts(tokens: Vec<TokenWithSpan>, read: impl FnOnce(&mut Parser<'_>)) -> BTreeSet<usize> {
        let noting = MySql(MySqlDialect {}, Some(Mutex::default()));
        read(&mut Parser::new(&noting).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens));
        noting.1.and_then(|starts| starts.into_inner().ok()).unwrap_or_default()
    }
}

// Precedence of binary operators, from lowest to highest.
const OR: u8 = 5;
const XOR: u8 = 7;
const AND: u8 = 10;
const NOT: u8 = 15;
const IS: u8 = 17;
const EQUAL: u8 = 18;
/// Precedence of BETWEEN and IN. IN must have this precedence so that `POSITION(a IN b)` can be parsed.
const BETWEEN: u8 = 19;
const LIKE: u8 = 20;
const BIT_OR: u8 = 21;
const BIT_AND: u8 = 23;
const SHIFT: u8 = 25;
pub const PLUS: u8 = 30;
const TIMES: u8 = 40;
const BIT_XOR: u8 = 45;
/// Precedence of `||` with PIPES_AS_CONCAT. Without that mode, `||` has already been replaced by OR.
pub const CONCAT: u8 = 47;
/// Precedence of the unary operators `+`, `-` and `~`.
const SIGN: u8 = 50;
/// Precedence of `->`, `->>` and `:=` towards their left, where only a name can stand.
const NAME: u8 = 58;

/// Returns whether the parser would take a word for a clause of another dialect. In MySQL it is a name.
pub fn is_foreign(keyword: Keyword) -> bool {
    use Keyword::{
        ANTI, ASOF, CLUSTER, CONNECT, DISTRIBUTE, EXCLUDE, OUTPUT, PIVOT, PREWHERE, SAMPLE, SEMI, SETTINGS,
        SORT, TOP, UNPIVOT,
    };
    matches!(
        keyword,
        ANTI | ASOF
            | CLUSTER
            | CONNECT
            | DISTRIBUTE
            | EXCLUDE
            | OUTPUT
            | PIVOT
            | PREWHERE
            | SAMPLE
            | SEMI
            | SETTINGS
            | SORT
            | TOP
            | UNPIVOT
    )
}

/// Returns whether a keyword of MySQL can be an alias without AS, although the parser reserves it.
fn is_free(keyword: Keyword) -> bool {
    matches!(
        keyword,
        Keyword::END | Keyword::FORMAT | Keyword::GLOBAL | Keyword::OPEN | Keyword::START | Keyword::VIEW
    )
}

/// Forwards methods to the parser's own dialect.
macro_rules! as_mysql {
    ($($name:ident),* $(,)?) => {
        $(fn $name(&self) -> bool { self.0.$name() })*
    };
}

impl Dialect for MySql {
    fn dialect(&self) -> TypeId {
        self.0.dialect()
    }

    /// Returns the precedence of prefix operators. For unary `-`, the parser asks for the precedence of `*`; for
    /// `~`, it asks for the precedence of `+`. Binary operators are handled by
    /// [`get_next_precedence`](Dialect::get_next_precedence).
    fn prec_value(&self, what: Precedence) -> u8 {
        match what {
            Precedence::Period => 100,
            Precedence::DoubleColon => 60,
            Precedence::AtTz => 55,
            Precedence::MulDivModOp | Precedence::PlusMinus => SIGN,
            Precedence::Caret => BIT_XOR,
            Precedence::Ampersand => BIT_AND,
            Precedence::Pipe | Precedence::Colon | Precedence::PgOther => BIT_OR,
            Precedence::Between => BETWEEN,
            Precedence::Like => LIKE,
            Precedence::Eq => EQUAL,
            Precedence::Is => IS,
            Precedence::UnaryNot => NOT,
            Precedence::And => AND,
            Precedence::Xor => XOR,
            Precedence::Or => OR,
        }
    }

    fn get_next_precedence(&self, parser: &Parser) -> Option<Result<u8, ParserError>> {
        Some(Ok(match &parser.peek_token_ref().token {
            Token::Overlap => AND,
            Token::ShiftLeft | Token::ShiftRight => SHIFT,
            Token::Plus | Token::Minus => PLUS,
            Token::Mul | Token::Div | Token::Mod => TIMES,
            Token::Word(word) if matches!(word.keyword, Keyword::DIV | Keyword::MOD) => TIMES,
            Token::Arrow | Token::LongArrow | Token::Assignment => NAME,
            Token::StringConcat => CONCAT,
            word if is(word, "SOUNDS") && is(&parser.peek_nth_token_ref(1).token, "LIKE") => LIKE,
            _ => return None,
        }))
    }

    fn is_identifier_start(&self, ch: char) -> bool {
        self.0.is_identifier_start(ch)
    }

    fn is_identifier_part(&self, ch: char) -> bool {
        self.0.is_identifier_part(ch)
    }

    fn is_delimited_identifier_start(&self, ch: char) -> bool {
        self.0.is_delimited_identifier_start(ch)
    }

    fn identifier_quote_style(&self, identifier: &str) -> Option<char> {
        self.0.identifier_quote_style(identifier)
    }

    fn ordered_bind_placeholder_style(&self) -> Option<BindPlaceholderStyle> {
        self.0.ordered_bind_placeholder_style()
    }

    fn supports_string_literal_table_alias(&self, explicit: bool) -> bool {
        self.0.supports_string_literal_table_alias(explicit)
    }

    fn is_table_factor_alias(&self, explicit: bool, keyword: &Keyword, parser: &mut Parser) -> bool {
        is_free(*keyword) || self.0.is_table_factor_alias(explicit, keyword, parser)
    }

    fn parse_infix(
        &self,
        parser: &mut Parser,
        expr: &Expr,
        precedence: u8,
    ) -> Option<Result<Expr, ParserError>> {
        chains::infix(parser, expr, precedence)
            .or_else(|| forms::infix(parser, expr, precedence))
            .or_else(|| self.0.parse_infix(parser, expr, precedence))
    }

    fn parse_prefix(&self, parser: &mut Parser) -> Option<Result<Expr, ParserError>> {
        if let Some(Ok(mut starts)) = self.1.as_ref().map(Mutex::lock) {
            starts.insert(parser.index());
        }
        forms::prefix(parser)
    }

    fn is_column_alias(&self, keyword: &Keyword, parser: &mut Parser) -> bool {
        !matches!(keyword, Keyword::FOR | Keyword::LOCK | Keyword::ON | Keyword::WINDOW)
            && (is_free(*keyword) || self.0.is_column_alias(keyword, parser))
    }

    as_mysql!(
        supports_string_literal_backslash_escape,
        supports_string_literal_concatenation,
        ignores_wildcard_escapes,
        supports_numeric_prefix,
        supports_literal_prefix_in_qualified_name,
        supports_bitwise_shift_operators,
        supports_singular_value_keyword,
        supports_multiline_comment_hints,
        require_interval_qualifier,
        supports_limit_comma,
        supports_create_table_select,
        supports_insert_set,
        supports_user_host_grantee,
        supports_table_hints,
        requires_single_line_comment_whitespace,
        supports_hash_comment,
        supports_match_against,
        supports_select_modifiers,
        supports_set_names,
        supports_comma_separated_set_assignments,
        supports_alter_column_position,
        supports_update_order_by,
        supports_data_type_signed_suffix,
        supports_data_type_zerofill_suffix,
        supports_cross_join_constraint,
        supports_double_ampersand_operator,
        supports_binary_kw_as_cast,
        supports_table_partitions,
        supports_comment_optimizer_hint,
        supports_constraint_keyword_without_name,
        supports_key_column_option,
        supports_group_by_with_modifier,
        supports_left_associative_joins_without_parens,
    );
}
