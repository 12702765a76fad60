//! Prints each figure of two builds side by side, and collects the rows for the JSON output.

use std::io::{self, Write};
use std::path::Path;

use raftctl::bench::BenchOptions;
use raftctl::bench::driver::Load;
use raftctl::bench::figures::Figure;
use raftctl::bench::report::{ResultTable, begin_text, cell, conclude, summary};
use raftctl::bench::turns::Turns;
use serde_json::Value;

use super::trend::{self, Trend};
use crate::Outcome;

pub struct Comparison<'a> {
    options: &'a BenchOptions,
    base: String,
    text: Box<dyn Write>,
    rows: Vec<Value>,
    /// A line for each figure in which this build is worse than the base.
    regressions: Vec<String>,
    failures: usize,
}

impl<'a> Comparison<'a> {
    pub fn start(
        options: &'a BenchOptions,
        directory: &Path,
        base: &Path,
    ) -> io::Result<Comparison<'a>> {
        let base = base.display().to_string();
        let mut text = begin_text(options, directory)?;
        writeln!(
            text,
            "base: {base}\nspread: the largest turn minus the smallest. A difference beyond both \
             spreads is marked."
        )?;
        let regressions = Vec::new();
        Ok(Comparison { options, base, text, rows: Vec::new(), regressions, failures: 0 })
    }

    /// Prints the title and the headings of a table.
    pub fn begin(&mut self, table: &ResultTable) -> io::Result<()> {
        writeln!(self.text, "\n{}", table.title)?;
        self.line(["", "base", "spread", "this", "spread", "change", ""])
    }

    pub fn add(&mut self, table: &ResultTable, load: &Load, row: &[Turns; 2]) -> io::Result<()> {
        self.print(table, load, row)?;
        for (build, turns) in ["this", "base"].iter().zip(row) {
            if let Err(failure) = turns {
                self.failures += 1;
                writeln!(self.text, "  FAILED ({build}): {failure}")?;
            }
        }
        let [this, base] = row;
        let mut object = table.row_json(load, this);
        object["base"] = table.figures_json(base);
        for (name, wanted) in [("better", Trend::Better), ("worse", Trend::Worse)] {
            let marked = table.figures.iter().filter(|figure| verdict(figure, row) == Some(wanted));
            object[name] = marked.map(|figure| figure.key).collect();
        }
        self.rows.push(object);
        Ok(())
    }

    /// Prints the regressions and the JSON. Fails if a row could not be measured.
    pub fn finish(mut self) -> Outcome<()> {
        writeln!(self.text, "\nfigures marked as worse: {}", self.regressions.len())?;
        for line in &self.regressions {
            writeln!(self.text, "  {line}")?;
        }
        conclude(self.options, Some(&self.base), &self.rows, self.failures)
    }

    fn print(&mut self, table: &ResultTable, load: &Load, row: &[Turns; 2]) -> io::Result<()> {
        let [this, base] = row;
        let name = format!("{} bytes, {} in flight, {}", load.bytes, load.in_flight, load.mode);
        writeln!(self.text, "{name}")?;
        for figure in table.figures {
            let change = match (summary(figure, this), summary(figure, base)) {
                (None, None) => continue,
                (Some(this), Some(base)) if base.value > 0.0 => {
                    format!("{:+.0}%", (this.value / base.value - 1.0) * 100.0)
                }
                _ => "-".to_string(),
            };
            let verdict = verdict(figure, row);
            let mark = match verdict {
                Some(Trend::Better) => "better",
                Some(Trend::Worse) => "<<< WORSE",
                None => "",
            };
            let heading = figure.heading;
            let from = cell(figure, base);
            let to = cell(figure, this);
            let spreads = [spread(figure, base), spread(figure, this)];
            self.line([heading, &from, &spreads[0], &to, &spreads[1], &change, mark])?;
            if verdict == Some(Trend::Worse) {
                self.regressions.push(format!("{}, {name}: {heading} {from} -> {to}", table.kind));
            }
        }
        Ok(())
    }

    fn line(&mut self, cells: [&str; 7]) -> io::Result<()> {
        let [figure, base, base_spread, this, this_spread, change, mark] = cells;
        let line = format!(
            "  {figure:<14} {base:>10} {base_spread:>7} {this:>10} {this_spread:>7} {change:>7}  \
             {mark}"
        );
        writeln!(self.text, "{}", line.trim_end())
    }
}

fn verdict(figure: &Figure, [this, base]: &[Turns; 2]) -> Option<Trend> {
    trend::of(figure, &summary(figure, this)?, &summary(figure, base)?)
}

/// The spread as a percentage of the median.
fn spread(figure: &Figure, turns: &Turns) -> String {
    match summary(figure, turns) {
        Some(summary) if !figure.is_sum && summary.value > 0.0 && summary.turns.len() > 1 => {
            format!("{:.0}%", summary.spread / summary.value * 100.0)
        }
        _ => String::new(),
    }
}
