//! QR codes for the admin page, which draws them.

use hamlet_base::error::{Failure, Kind};
use qrcode::{Color, EcLevel, QrCode};

/// The rows of a text's code, with a 1 for each dark module.
pub(super) fn rows(text: &str) -> Result<Vec<String>, Failure> {
    let code = QrCode::with_error_correction_level(text, EcLevel::M);
    let code = code.map_err(|_| Failure::new(Kind::Input, "this is too long for a QR code"))?;
    let digit = |module: &Color| module.select('1', '0');
    let modules = code.to_colors();
    let rows = modules.chunks(code.width());
    Ok(rows.map(|row| row.iter().map(digit).collect()).collect())
}
