//! Starts what calls the program: groups, and catalogs.

use libraft::catalog::{CatalogGroup, DeferredFactory};
use libraft::machine::Reply;
use libraft::{GroupOptions, Machine};
use libraft_shared::Failures;
use libraft_shared::calls::Node;
use pyo3::prelude::*;

use crate::callback::{ask, with_trace};
use crate::error::OrRaise;
use crate::handle::Handle;
use crate::machine::adopt;
use crate::value::{read, to_python};

#[pyfunction]
pub fn start_group<'py>(
    node: &Handle,
    adapter: &Bound<'py, PyAny>,
    options: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let py = adapter.py();
    let node: Node = node.read(py)?;
    let options: GroupOptions = read(options, "options")?;
    let machine = adopt(adapter, (node.failures(), options.group_id))?;
    to_python(py, &node.start_group(options, machine).or_raise(py)?.into())
}

#[pyfunction]
pub fn start_catalog<'py>(
    node: &Handle,
    adapter: Py<PyAny>,
    options: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let py = options.py();
    let node: Node = node.read(py)?;
    let factory = Factory { adapter, failures: node.failures() };
    to_python(py, &node.start_catalog(read(options, "options")?, factory).or_raise(py)?.into())
}

/// Passes the catalog's requests to a `FactoryAdapter`.
struct Factory {
    adapter: Py<PyAny>,
    failures: Failures,
}

impl Factory {
    fn call<'py>(
        &self,
        py: Python<'py>,
        method: &str,
        group: CatalogGroup,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.adapter.bind(py).call_method1(method, (to_python(py, &group.into())?,))
    }
}

impl DeferredFactory for Factory {
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>) {
        let failures = self.failures.clone();
        let group_id = group.group_id;
        let convert = move |pair: Bound<'_, PyAny>| {
            // First, so that wrong options destroy it: each attempt makes a new one.
            let machine = adopt(&pair.get_item(0)?, (failures.clone(), group_id))?;
            Ok((GroupOptions { group_id, ..read(&pair.get_item(1)?, "options")? }, machine))
        };
        ask(reply, None, with_trace, |py| self.call(py, "start", group), convert);
    }

    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>) {
        ask(reply, None, with_trace, |py| self.call(py, "delete", group), |_| Ok(()));
    }
}
