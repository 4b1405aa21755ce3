//! `%` on strings: conversions, flags, width and precision, as Python 2.7 does them.

use num_bigint::{BigInt, Sign};
use num_traits::{FromPrimitive, ToPrimitive};
use treekeeper_model::Text;
use treekeeper_model::code::Code;

use super::error::{EvalResult, ExpressionError, limit, type_error};
use super::float_text::{FloatConversion, float_text, str_float};
use super::limits::STEPS_MAX;
use super::sequence::{decode_ascii, fits};
use super::value::PyValue;

/// The part between `%` and the letter.
#[derive(Default)]
struct Spec {
    left: bool,
    plus: bool,
    blank: bool,
    alternate: bool,
    zero: bool,
    width: usize,
    precision: Option<usize>,
}

/// Where the arguments come from.
struct Arguments<'a> {
    values: &'a [PyValue],
    next: usize,
    /// The mapping that `%(key)s` looks up.
    mapping: Option<&'a PyValue>,
    /// Whether unused values are an error.
    counts: bool,
    /// The cost of writing the arguments: each conversion writes its entire value, however much of it is
    /// kept.
    steps: usize,
}

/// A part of the result.
enum Part {
    Bytes(Vec<u8>),
    Text(Text),
}

fn wrong(message: impl Into<String>) -> ExpressionError {
    ExpressionError::new(Code::FORMAT_STRING, message)
}

/// Returns `format % arguments`.
///
/// # Errors
/// Invalid format strings, arguments that are missing, left over or of the wrong type, limits.
pub(crate) fn format(format: &PyValue, arguments: &PyValue) -> EvalResult<PyValue> {
    let first = match format {
        PyValue::Bytes(bytes) => {
            let points: Vec<u32> = bytes.iter().map(|byte| u32::from(*byte)).collect();
            run(&points, arguments, false)?
        }
        PyValue::Text(text) => {
            let points: Vec<u32> = text.code_points().collect();
            run(&points, arguments, true)?
        }
        _ => unreachable!("the caller formats strings only"),
    };
    if let Some(value) = first {
        return Ok(value);
    }
    // A byte string got a unicode argument: Python starts over with the format as unicode.
    let PyValue::Bytes(bytes) = format else {
        unreachable!("only bytes start again")
    };
    let points: Vec<u32> = decode_ascii(bytes)?.code_points().collect();
    match run(&points, arguments, true)? {
        Some(value) => Ok(value),
        None => unreachable!("unicode takes unicode"),
    }
}

/// Returns the formatted string; `None` if bytes met unicode, which turns the whole result into unicode.
fn run(format: &[u32], arguments: &PyValue, is_unicode: bool) -> EvalResult<Option<PyValue>> {
    let mut arguments = Arguments::new(arguments);
    let mut output = Vec::new();
    let mut at = 0;
    while at < format.len() {
        if format[at] != u32::from(b'%') {
            output.push(format[at]);
            at += 1;
            continue;
        }
        at += 1;
        let Some(part) = conversion(format, &mut at, &mut arguments, is_unicode)? else {
            return Ok(None);
        };
        match part {
            Part::Bytes(bytes) if is_unicode => output.extend(decode_ascii(&bytes)?.code_points()),
            Part::Bytes(bytes) => output.extend(bytes.into_iter().map(u32::from)),
            Part::Text(text) => output.extend(text.code_points()),
        }
        fits(output.len())?;
    }
    if arguments.counts && arguments.next < arguments.values.len() {
        return Err(wrong("the format string does not use all arguments"));
    }
    Ok(Some(string(&output, is_unicode)))
}

/// Returns code points as a string of the format string's kind.
fn string(points: &[u32], is_unicode: bool) -> PyValue {
    if is_unicode {
        PyValue::Text(Text::from_code_points(points.iter().copied()))
    } else {
        PyValue::Bytes(points.iter().map(|point| *point as u8).collect())
    }
}

impl<'a> Arguments<'a> {
    fn new(arguments: &'a PyValue) -> Arguments<'a> {
        let is_mapping = matches!(arguments, PyValue::Dict(_) | PyValue::List(_));
        Arguments {
            values: match arguments {
                PyValue::Tuple(items) => items,
                other => std::slice::from_ref(other),
            },
            next: 0,
            mapping: is_mapping.then_some(arguments),
            counts: !is_mapping,
            steps: 0,
        }
    }

    fn take(&mut self) -> EvalResult<&'a PyValue> {
        let value = self
            .values
            .get(self.next)
            .ok_or_else(|| wrong("not enough arguments for the format string"))?;
        self.next += 1;
        Ok(value)
    }

    /// Charges for writing `value`.
    fn charge(&mut self, value: &PyValue) -> EvalResult<()> {
        let (elements, bytes) = value.size();
        self.steps = self.steps.saturating_add(elements + bytes / 64);
        if self.steps > STEPS_MAX {
            return Err(limit(format!("the expression takes more than {STEPS_MAX} steps")));
        }
        Ok(())
    }

    /// Takes the integer for a `*`.
    fn take_integer(&mut self) -> EvalResult<BigInt> {
        let value = self.take()?;
        match value.integer() {
            Some(integer) if !matches!(value, PyValue::Long(_)) => Ok(integer),
            _ => Err(wrong(format!("* requires an integer, not {}", value.type_name()))),
        }
    }
}

/// Reads one conversion after its `%` and returns its output. Returns `None` if a byte string format gets a
/// unicode argument, in which case the caller starts again with the format as unicode.
fn conversion(
    format: &[u32],
    at: &mut usize,
    arguments: &mut Arguments<'_>,
    is_unicode: bool,
) -> EvalResult<Option<Part>> {
    let mut named_value = None;
    if format.get(*at) == Some(&u32::from(b'(')) {
        let key = key(format, at, is_unicode)?;
        let Some(mapping @ PyValue::Dict(_)) = arguments.mapping else {
            return Err(wrong("%(name)s requires a dict after the %"));
        };
        let found = super::sequence::index(mapping, &key).map_err(|_| {
            ExpressionError::new(Code::MISSING_KEY, format!("the dict has no key {}", key.repr()))
        })?;
        named_value = Some(found);
        // From here on only names count: a bare conversion finds no arguments, as in Python.
        arguments.values = &[];
    }

    let spec = spec(format, at, arguments)?;
    // Python accepts C's length modifiers, and ignores them.
    if matches!(letter(format, *at), Some('h' | 'l' | 'L')) {
        *at += 1;
    }
    let Some(kind) = letter(format, *at) else {
        return Err(wrong("the format string ends in the middle of a conversion"));
    };
    *at += 1;
    if kind == '%' {
        return pad(Part::Bytes(b"%".to_vec()), &spec, ' ').map(Some);
    }

    let value = match &named_value {
        Some(value) => value,
        None => arguments.take()?,
    };
    // Count the size of the value against the evaluation limit.
    arguments.charge(value)?;
    let decoded = match value {
        PyValue::Bytes(bytes) if is_unicode && kind == 's' => Some(PyValue::Text(decode_ascii(bytes)?)),
        _ => None,
    };
    let value = decoded.as_ref().unwrap_or(value);

    let part = match kind {
        's' | 'r' => text_part(kind, value, &spec),
        'd' | 'i' | 'u' | 'o' | 'x' | 'X' => Part::Bytes(integer_part(kind, value, &spec)?),
        'e' | 'E' | 'f' | 'F' | 'g' | 'G' => Part::Bytes(float_part(kind, value, &spec)?),
        'c' => character_part(value, is_unicode)?,
        other => {
            let shown = treekeeper_model::printable(&other.to_string()).into_owned();
            return Err(wrong(format!("%{shown} is not a valid conversion"))
                .with_help("use %s for any value, %d for an integer and %% for a percent sign"));
        }
    };

    if matches!(part, Part::Text(_)) && !is_unicode {
        return Ok(None);
    }
    if let ("s" | "r" | "c", Part::Bytes(bytes)) = (kind.to_string().as_str(), &part)
        && is_unicode
    {
        let text = Part::Text(decode_ascii(bytes)?);
        return pad(text, &spec, ' ').map(Some);
    }

    let fill = if spec.zero && !spec.left && !matches!(kind, 's' | 'r' | 'c') {
        '0'
    } else {
        ' '
    };
    pad(part, &spec, fill).map(Some)
}

fn letter(format: &[u32], at: usize) -> Option<char> {
    format
        .get(at)
        .map(|point| char::from_u32(*point).unwrap_or('\u{FFFD}'))
}

/// Reads `(name)`, counting nested brackets.
fn key(format: &[u32], at: &mut usize, is_unicode: bool) -> EvalResult<PyValue> {
    let start = *at + 1;
    let mut depth = 0usize;
    while let Some(character) = letter(format, *at) {
        *at += 1;
        match character {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Ok(string(&format[start..*at - 1], is_unicode));
        }
    }
    Err(wrong("a name in the format string has no closing parenthesis"))
}

/// Reads the flags, the width and the precision of a conversion; a `*` takes an argument.
fn spec(format: &[u32], at: &mut usize, arguments: &mut Arguments<'_>) -> EvalResult<Spec> {
    let mut spec = Spec::default();
    loop {
        match letter(format, *at) {
            Some('-') => spec.left = true,
            Some('+') => spec.plus = true,
            Some(' ') => spec.blank = true,
            Some('#') => spec.alternate = true,
            Some('0') => spec.zero = true,
            _ => break,
        }
        *at += 1;
    }

    if letter(format, *at) == Some('*') {
        *at += 1;
        let width = arguments.take_integer()?;
        // A negative width means left alignment.
        spec.left |= width.sign() == Sign::Minus;
        spec.width = width.magnitude().to_usize().unwrap_or(usize::MAX);
    } else {
        spec.width = digits(format, at).unwrap_or(0);
    }

    if letter(format, *at) == Some('.') {
        *at += 1;
        spec.precision = Some(if letter(format, *at) == Some('*') {
            *at += 1;
            let precision = arguments.take_integer()?;
            if precision.sign() == Sign::Minus {
                0
            } else {
                precision.to_usize().unwrap_or(usize::MAX)
            }
        } else {
            digits(format, at).unwrap_or(0)
        });
    }

    // Check the size limit before any padding is allocated.
    fits(spec.width)?;
    fits(spec.precision.unwrap_or(0))?;
    Ok(spec)
}

fn digits(format: &[u32], at: &mut usize) -> Option<usize> {
    let mut value: Option<usize> = None;
    while let Some(digit) = letter(format, *at).and_then(|character| character.to_digit(10)) {
        value = Some(
            value
                .unwrap_or(0)
                .saturating_mul(10)
                .saturating_add(digit as usize),
        );
        *at += 1;
    }
    value
}

/// Pads to the width; zeros go between the sign or `0x` and the digits.
fn pad(part: Part, spec: &Spec, fill: char) -> EvalResult<Part> {
    let fill_bytes = |bytes: Vec<u8>| {
        let missing = spec.width.saturating_sub(bytes.len());
        if spec.left {
            return [bytes, vec![b' '; missing]].concat();
        }
        if fill == '0' {
            let sign = usize::from(matches!(bytes.first(), Some(b'+' | b'-' | b' ')));
            let radix = if matches!(bytes.get(sign..sign + 2), Some(b"0x" | b"0X")) {
                2
            } else {
                0
            };
            let (head, tail) = bytes.split_at(sign + radix);
            return [head, &vec![b'0'; missing], tail].concat();
        }
        [vec![b' '; missing], bytes].concat()
    };
    Ok(match part {
        Part::Bytes(bytes) => Part::Bytes(fill_bytes(bytes)),
        Part::Text(text) => {
            let points: Vec<u32> = text.code_points().collect();
            let blanks = vec![u32::from(b' '); spec.width.saturating_sub(points.len())];
            let padded = if spec.left {
                [points, blanks].concat()
            } else {
                [blanks, points].concat()
            };
            Part::Text(Text::from_code_points(padded))
        }
    })
}

/// `%s` and `%r`, cut to the precision.
fn text_part(kind: char, value: &PyValue, spec: &Spec) -> Part {
    let cut = spec.precision.unwrap_or(usize::MAX);
    match value {
        PyValue::Text(text) if kind == 's' => {
            Part::Text(Text::from_code_points(text.code_points().take(cut)))
        }
        PyValue::Bytes(bytes) if kind == 's' => Part::Bytes(bytes.iter().take(cut).copied().collect()),
        other => {
            let shown = if kind == 's' { str(other) } else { other.repr() };
            Part::Bytes(shown.into_bytes().into_iter().take(cut).collect())
        }
    }
}

/// Returns `str(value)` of a value that is not a string.
fn str(value: &PyValue) -> String {
    match value {
        PyValue::Long(value) => value.to_string(),
        PyValue::Float(value) => str_float(*value),
        other => other.repr(),
    }
}

/// Formats a number for `%d`, `%i`, `%u`, `%o`, `%x` or `%X`, without padding it to the width.
fn integer_part(kind: char, value: &PyValue, spec: &Spec) -> EvalResult<Vec<u8>> {
    let number = match value {
        PyValue::Float(float) => BigInt::from_f64(float.trunc()),
        other => other.integer(),
    };
    let number =
        number.ok_or_else(|| type_error(format!("%{kind} requires a number, not {}", value.type_name())))?;

    let digits = match kind {
        'o' => number.magnitude().to_str_radix(8),
        'x' => number.magnitude().to_str_radix(16),
        'X' => number.magnitude().to_str_radix(16).to_uppercase(),
        _ => number.magnitude().to_str_radix(10),
    };

    // The precision is the minimum number of digits. In Python 2, `%.0d` prints nothing for 0, but 0 for 0L.
    let is_int = !matches!(value, PyValue::Long(_));
    let digits = if spec.precision == Some(0) && digits == "0" && is_int {
        String::new()
    } else {
        digits
    };
    let zeros = "0".repeat(spec.precision.unwrap_or(0).saturating_sub(digits.len()));
    let digits = format!("{zeros}{digits}");

    let prefix = match kind {
        'x' | 'X' if spec.alternate => format!("0{kind}"),
        'o' if spec.alternate && !digits.starts_with('0') => "0".to_owned(),
        _ => String::new(),
    };
    Ok(format!("{}{prefix}{digits}", sign(number.sign() == Sign::Minus, spec)).into_bytes())
}

fn sign(is_negative: bool, spec: &Spec) -> &'static str {
    match (is_negative, spec.plus, spec.blank) {
        (true, _, _) => "-",
        (false, true, _) => "+",
        (false, false, true) => " ",
        (false, false, false) => "",
    }
}

fn float_part(kind: char, value: &PyValue, spec: &Spec) -> EvalResult<Vec<u8>> {
    let float = match value {
        PyValue::Float(float) => Some(*float),
        other => other
            .integer()
            .and_then(|integer| integer.to_f64())
            .filter(|float| float.is_finite()),
    };
    let float =
        float.ok_or_else(|| type_error(format!("%{kind} requires a number, not {}", value.type_name())))?;
    let shape = match kind.to_ascii_lowercase() {
        'e' => FloatConversion::Exponent,
        'f' => FloatConversion::Fixed,
        _ => FloatConversion::General,
    };
    let text = float_text(float.abs(), shape, spec.precision.unwrap_or(6), spec.alternate);
    let text = if kind.is_ascii_uppercase() {
        text.to_uppercase()
    } else {
        text
    };
    let is_negative = float.is_sign_negative() && !float.is_nan();
    Ok(format!("{}{text}", sign(is_negative, spec)).into_bytes())
}

fn character_part(value: &PyValue, is_unicode: bool) -> EvalResult<Part> {
    match value {
        PyValue::Bytes(bytes) if bytes.len() == 1 => Ok(Part::Bytes(bytes.clone())),
        PyValue::Text(text) if text.code_points().count() == 1 => Ok(Part::Text(text.clone())),
        PyValue::Bytes(_) | PyValue::Text(_) => Err(type_error("%c requires a single character")),
        other => {
            let Some(number) = other.integer() else {
                return Err(type_error(format!(
                    "%c requires an integer or a character, not {}",
                    other.type_name()
                )));
            };
            let highest = if is_unicode { 0x10_FFFF } else { 0xFF };
            match number.to_u32().filter(|point| *point <= highest) {
                Some(point) if is_unicode => Ok(Part::Text(Text::from_code_points([point]))),
                Some(point) => Ok(Part::Bytes(vec![point as u8])),
                None => Err(type_error(format!("%c requires a number from 0 to {highest}"))),
            }
        }
    }
}
