//! Tests of the planner, on inventories that are made up.
