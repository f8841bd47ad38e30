//! Converts floats to text and back, exactly. Browser builds call JavaScript for this, since Rust's
//! own code and tables would add about 20 kB after gzip.

pub(super) use platform::{parse, shortest, write};

#[cfg(not(all(target_arch = "wasm32", target_os = "unknown")))]
mod platform {
    use core::fmt::Write;

    /// Returns the float that is nearest to a number of JSON.
    pub(in super::super) fn parse(text: &str) -> Option<f64> {
        text.parse().ok()
    }

    /// Appends a finite float, with ".0" if it is whole, so that Rust reads a float again.
    pub(in super::super) fn write(out: &mut String, float: f64) {
        _ = write!(out, "{float:?}");
    }

    /// Returns the `f64` with the fewest digits that rounds back to this `f32`.
    pub(in super::super) fn shortest(float: f32) -> f64 {
        let short = parse(&format!("{float:?}"));
        short.filter(|&short| (short as f32).to_bits() == float.to_bits()).unwrap_or(float.into())
    }
}

#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
mod platform {
    use js_sys::{JSON, Number};

    pub(in super::super) fn parse(text: &str) -> Option<f64> {
        JSON::parse(text).ok()?.as_f64()
    }

    pub(in super::super) fn write(out: &mut String, float: f64) {
        let text = JSON::stringify(&float.abs().into()).map_or_default(String::from);
        out.push_str(if float.is_sign_negative() { "-" } else { "" });
        out.push_str(&text);
        out.push_str(if text.bytes().all(|byte| byte.is_ascii_digit()) { ".0" } else { "" });
    }

    pub(in super::super) fn shortest(float: f32) -> f64 {
        let number = Number::from(float);
        let rounded = |digits| parse(&String::from(number.to_precision(digits).ok()?));
        let is_same = |short: &f64| (*short as f32).to_bits() == float.to_bits();
        (1..=9).filter_map(rounded).find(is_same).unwrap_or(float.into())
    }
}
