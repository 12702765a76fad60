//! Prints the rows as they are measured, and collects them for the JSON output.

use std::io::{self, Write};
use std::path::Path;

use serde_json::{Value, json};

use super::driver::Load;
use super::figures::{Figure, FigureSummary};
use super::turns::Turns;
use super::{steady, sustained};
use crate::arguments::{BenchOptions, BenchRows};
use crate::failure::CheckResult;
use crate::result::CliResult;

/// One kind of rows.
pub struct ResultTable {
    /// The name on the command line and in the JSON output.
    pub kind: &'static str,
    pub title: &'static str,
    pub figures: &'static [&'static Figure],
}

impl ResultTable {
    pub fn of(kind: BenchRows) -> &'static ResultTable {
        match kind {
            BenchRows::Steady => &steady::STEADY,
            BenchRows::Sustained => &sustained::SUSTAINED,
            BenchRows::Tls => &steady::TLS,
        }
    }

    pub fn row_json(&self, load: &Load, turns: &Turns) -> Value {
        json!({
            "kind": self.kind,
            "bytes": load.bytes,
            "in_flight": load.in_flight,
            "mode": load.mode.to_string(),
            "this": self.figures_json(turns),
        })
    }

    pub fn figures_json(&self, turns: &Turns) -> Value {
        let mut object = json!({ "failure": turns.as_ref().err() });
        for figure in self.figures {
            object[figure.key] = json!(summary(figure, turns));
        }
        object
    }
}

pub(super) struct Report<'a> {
    options: &'a BenchOptions,
    text: Box<dyn Write>,
    rows: Vec<Value>,
    failures: usize,
}

impl<'a> Report<'a> {
    pub fn start(options: &'a BenchOptions, directory: &Path) -> io::Result<Report<'a>> {
        let text = begin_text(options, directory)?;
        Ok(Report { options, text, rows: Vec::new(), failures: 0 })
    }

    /// Prints the title and the headings of a table.
    pub fn begin(&mut self, table: &ResultTable) -> io::Result<()> {
        writeln!(self.text, "\n{}", table.title)?;
        let headings = table.figures.iter().map(|figure| figure.heading.to_string());
        self.table_line(table, ["bytes", "in flight", "mode"], headings)
    }

    pub fn add(&mut self, table: &ResultTable, load: &Load, turns: &Turns) -> io::Result<()> {
        let names = [load.bytes.to_string(), load.in_flight.to_string(), load.mode.to_string()];
        let cells = table.figures.iter().map(|figure| cell(figure, turns));
        self.table_line(table, names.each_ref().map(String::as_str), cells)?;
        if let Err(failure) = turns {
            self.failures += 1;
            writeln!(self.text, "  FAILED (this): {failure}")?;
        }
        self.rows.push(table.row_json(load, turns));
        Ok(())
    }

    pub fn finish(self) -> CliResult<()> {
        conclude(self.options, None, &self.rows, self.failures)
    }

    fn table_line(
        &mut self,
        table: &ResultTable,
        [bytes, in_flight, mode]: [&str; 3],
        cells: impl Iterator<Item = String>,
    ) -> io::Result<()> {
        let mut line = format!("{bytes:>7} {in_flight:>9} {mode:>9}");
        for (figure, cell) in table.figures.iter().zip(cells) {
            line += &format!(" {cell:>width$}", width = figure.heading.len().max(7) + 1);
        }
        writeln!(self.text, "{line}")
    }
}

/// Prints the legend, and returns the stream for the tables.
pub fn begin_text(options: &BenchOptions, directory: &Path) -> io::Result<Box<dyn Write>> {
    let mut text: Box<dyn Write> =
        if options.json { Box::new(io::stderr()) } else { Box::new(io::stdout()) };
    writeln!(text, "directory {}", directory.display())?;
    writeln!(
        text,
        "Each figure is the median of {} turns, and `refused` and `restores` are sums.\n\
         written x, device x: bytes for each byte of payload, as counted for the members and by \
         the device",
        options.rounds
    )?;
    Ok(text)
}

/// Prints the JSON, and fails if a row could not be measured. `base` is the build that the rows
/// were compared with.
pub fn conclude(
    options: &BenchOptions,
    base: Option<&str>,
    rows: &[Value],
    failures: usize,
) -> CliResult<()> {
    if options.json {
        let document = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "base": base,
            "rounds": options.rounds,
            "seconds": options.seconds,
            "sustained_mib": options.sustained_mib,
            "rows": rows,
        });
        writeln!(io::stdout(), "{document:#}")?;
    }
    if failures > 0 {
        let message = format!("{failures} of the measurements failed: see FAILED above");
        return Err(CheckResult(message).into());
    }
    Ok(())
}

pub fn summary(figure: &Figure, turns: &Turns) -> Option<FigureSummary> {
    figure.summarise(turns.as_ref().ok()?)
}

pub fn cell(figure: &Figure, turns: &Turns) -> String {
    match summary(figure, turns) {
        Some(summary) => format!("{:.*}", figure.decimals, summary.value),
        None => "-".to_string(),
    }
}
