//! Tables for terminals: columns as wide as their widest cell.

use std::fmt::{self, Write};

/// The alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alignment {
    /// Words.
    Left,
    /// Numbers.
    Right,
}

/// Rows under a heading.
#[derive(Clone, Debug)]
pub struct TextTable<const COLUMNS: usize> {
    heading: [(&'static str, Alignment); COLUMNS],
    rows: Vec<[String; COLUMNS]>,
}

impl<const COLUMNS: usize> TextTable<COLUMNS> {
    /// A table without rows.
    #[must_use]
    pub fn new(heading: [(&'static str, Alignment); COLUMNS]) -> Self {
        Self { heading, rows: Vec::new() }
    }

    /// Adds a row.
    pub fn row(&mut self, cells: [String; COLUMNS]) {
        self.rows.push(cells);
    }
}

impl<const COLUMNS: usize> fmt::Display for TextTable<COLUMNS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let heading = self.heading.map(|(name, _)| name.to_owned());
        let mut widths = [0; COLUMNS];
        for cells in self.rows.iter().chain([&heading]) {
            for (width, cell) in widths.iter_mut().zip(cells) {
                *width = (*width).max(cell.chars().count());
            }
        }
        for cells in [&heading].into_iter().chain(&self.rows) {
            let mut line = String::new();
            for ((cell, width), (_, side)) in cells.iter().zip(widths).zip(self.heading) {
                match side {
                    Alignment::Left => write!(line, "{cell:<width$}  ")?,
                    Alignment::Right => write!(line, "{cell:>width$}  ")?,
                }
            }
            writeln!(f, "{}", line.trim_end())?;
        }
        Ok(())
    }
}

/// Formats a number with thousands separators: `1,234,567`.
#[must_use]
pub fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut apart = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            apart.push(',');
        }
        apart.push(digit);
    }
    apart
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = TextTable::new([("NODE", Alignment::Left), ("OWNS", Alignment::Right)]);
        table.row(["a-long-name".to_owned(), "7".to_owned()]);
        table.row(["b".to_owned(), "12345".to_owned()]);
        assert_eq!(
            table.to_string(),
            "NODE          OWNS\n\
             a-long-name      7\n\
             b            12345\n"
        );
    }

    #[test]
    fn width_is_counted_in_characters() {
        let mut table = TextTable::new([("Z", Alignment::Left), ("N", Alignment::Right)]);
        table.row(["zürich".to_owned(), "1".to_owned()]);
        table.row(["a".to_owned(), "2".to_owned()]);
        assert_eq!(table.to_string(), "Z       N\nzürich  1\na       2\n");
    }

    #[test]
    fn thousands_stand_apart() {
        assert_eq!(thousands(0), "0");
        assert_eq!(thousands(999), "999");
        assert_eq!(thousands(1_000), "1,000");
        assert_eq!(thousands(12_345_678), "12,345,678");
    }
}
