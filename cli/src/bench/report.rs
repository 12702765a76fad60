//! Prints the rows as they are measured, and collects them for the JSON output.

use std::io::{self, Write};

use serde_json::{Map, Value, json};

use super::context::Bench;
use super::figures::{Figure, FigureSummary, Trend};
use super::turns::ResultRow;
use crate::result::CliResult;

/// The names of `Bench::programs`.
const BUILDS: [&str; 2] = ["this", "base"];
const ABSENT: &str = "-";

/// One kind of rows.
pub struct ResultTable {
    /// The name on the command line and in the JSON output.
    pub kind: &'static str,
    pub title: &'static str,
    pub figures: &'static [&'static Figure],
}

pub struct Report<'a> {
    bench: &'a Bench<'a>,
    text: Box<dyn Write>,
    rows: Vec<Value>,
    /// A line for each figure in which this build is worse than the base.
    regressions: Vec<String>,
    failures: usize,
}

impl<'a> Report<'a> {
    pub fn start(bench: &'a Bench) -> io::Result<Report<'a>> {
        let mut text: Box<dyn Write> =
            if bench.options.json { Box::new(io::stderr()) } else { Box::new(io::stdout()) };
        writeln!(text, "directory {}", bench.directory.display())?;
        writeln!(
            text,
            "Each figure is the median of {} turns, and `refused` and `restores` are sums.\n\
             written x, device x: bytes for each byte of payload, as counted for the members and \
             by the device",
            bench.options.rounds
        )?;
        if let Some(base) = &bench.options.base {
            writeln!(
                text,
                "base: {}\nspread: the largest turn minus the smallest. A difference beyond both \
                 spreads is marked.",
                base.display()
            )?;
        }
        Ok(Report { bench, text, rows: Vec::new(), regressions: Vec::new(), failures: 0 })
    }

    /// Prints the title and the headings of a table.
    pub fn begin(&mut self, table: &ResultTable) -> io::Result<()> {
        writeln!(self.text, "\n{}", table.title)?;
        if self.is_comparison() {
            return self.comparison_line(["", "base", "spread", "this", "spread", "change", ""]);
        }
        let headings = table.figures.iter().map(|figure| figure.heading.to_string());
        self.table_line(table, ["bytes", "in flight", "mode"], headings)
    }

    pub fn add(&mut self, table: &ResultTable, rows: &[ResultRow]) -> io::Result<()> {
        for row in rows {
            if self.is_comparison() {
                self.print_comparison(table, row)?;
            } else {
                self.print_row(table, row)?;
            }
            for (build, turns) in BUILDS.iter().zip(&row.builds) {
                if let Err(failure) = turns {
                    self.failures += 1;
                    writeln!(self.text, "  FAILED ({build}): {failure}")?;
                }
            }
            self.rows.push(row_json(table, row));
        }
        Ok(())
    }

    /// Prints the regressions and the JSON. Fails if a row could not be measured.
    pub fn finish(mut self) -> CliResult<()> {
        if self.is_comparison() {
            writeln!(self.text, "\nfigures marked as worse: {}", self.regressions.len())?;
            for line in &self.regressions {
                writeln!(self.text, "  {line}")?;
            }
        }
        let options = self.bench.options;
        if options.json {
            let document = json!({
                "version": env!("CARGO_PKG_VERSION"),
                "base": options.base.as_ref().map(|base| base.display().to_string()),
                "rounds": options.rounds,
                "seconds": options.seconds,
                "sustained_mib": options.sustained_mib,
                "rows": self.rows,
            });
            writeln!(io::stdout(), "{document:#}")?;
        }
        match self.failures {
            0 => Ok(()),
            count => Err(crate::failure::CheckResult(format!(
                "{count} of the measurements failed: see FAILED above"
            ))
            .into()),
        }
    }

    fn is_comparison(&self) -> bool {
        self.bench.options.base.is_some()
    }

    fn print_row(&mut self, table: &ResultTable, row: &ResultRow) -> io::Result<()> {
        let load = &row.load;
        let load = [load.bytes.to_string(), load.in_flight.to_string(), load.mode.to_string()];
        let cells = table.figures.iter().map(|figure| value(figure, &summary(figure, row, 0)));
        self.table_line(table, load.each_ref().map(String::as_str), cells)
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

    fn print_comparison(&mut self, table: &ResultTable, row: &ResultRow) -> io::Result<()> {
        let load = &row.load;
        let name = format!("{} bytes, {} in flight, {}", load.bytes, load.in_flight, load.mode);
        writeln!(self.text, "{name}")?;
        for figure in table.figures {
            let this = summary(figure, row, 0);
            let base = summary(figure, row, 1);
            if this.is_none() && base.is_none() {
                continue;
            }
            let change = match (&this, &base) {
                (Some(this), Some(base)) if base.value > 0.0 => {
                    format!("{:+.0}%", (this.value / base.value - 1.0) * 100.0)
                }
                _ => ABSENT.to_string(),
            };
            let verdict = verdict(figure, row);
            let mark = match verdict {
                Some(Trend::Better) => "better",
                Some(Trend::Worse) => "<<< WORSE",
                None => "",
            };
            let heading = figure.heading;
            let from = value(figure, &base);
            let to = value(figure, &this);
            let spreads = [spread(figure, &base), spread(figure, &this)];
            self.comparison_line([heading, &from, &spreads[0], &to, &spreads[1], &change, mark])?;
            if verdict == Some(Trend::Worse) {
                self.regressions.push(format!("{}, {name}: {heading} {from} -> {to}", table.kind));
            }
        }
        Ok(())
    }

    fn comparison_line(&mut self, cells: [&str; 7]) -> io::Result<()> {
        let [figure, base, base_spread, this, this_spread, change, mark] = cells;
        let line = format!(
            "  {figure:<14} {base:>10} {base_spread:>7} {this:>10} {this_spread:>7} {change:>7}  \
             {mark}"
        );
        writeln!(self.text, "{}", line.trim_end())
    }
}

fn summary(figure: &Figure, row: &ResultRow, build: usize) -> Option<FigureSummary> {
    figure.summarise(row.builds.get(build)?.as_ref().ok()?)
}

fn verdict(figure: &Figure, row: &ResultRow) -> Option<Trend> {
    figure.compare(&summary(figure, row, 0)?, &summary(figure, row, 1)?)
}

fn value(figure: &Figure, summary: &Option<FigureSummary>) -> String {
    match summary {
        Some(summary) => format!("{:.*}", figure.decimals, summary.value),
        None => ABSENT.to_string(),
    }
}

/// The spread as a percentage of the median.
fn spread(figure: &Figure, summary: &Option<FigureSummary>) -> String {
    match summary {
        Some(summary) if figure.is_median() && summary.value > 0.0 && summary.turns.len() > 1 => {
            format!("{:.0}%", summary.spread / summary.value * 100.0)
        }
        _ => String::new(),
    }
}

fn row_json(table: &ResultTable, row: &ResultRow) -> Value {
    let mut object = json!({
        "kind": table.kind,
        "bytes": row.load.bytes,
        "in_flight": row.load.in_flight,
        "mode": row.load.mode.to_string(),
    });
    for (build, turns) in row.builds.iter().enumerate() {
        let mut figures = Map::new();
        figures.insert("failure".to_string(), json!(turns.as_ref().err()));
        for figure in table.figures {
            let summary = summary(figure, row, build).map(|FigureSummary { value, spread, turns }| {
                json!({ "value": value, "spread": spread, "turns": turns })
            });
            figures.insert(figure.key.to_string(), json!(summary));
        }
        object[BUILDS[build]] = figures.into();
    }
    if row.builds.len() > 1 {
        for (name, wanted) in [("better", Trend::Better), ("worse", Trend::Worse)] {
            let marked = table.figures.iter().filter(|figure| verdict(figure, row) == Some(wanted));
            object[name] = marked.map(|figure| figure.key).collect();
        }
    }
    object
}
