// Package tables has only tests. pyarrow, DuckDB, PyIceberg, iceberg-rust and Spark read what `ottla topic
// export` and `ottla table write` have written. They run with OTTLA_TEST=long.
package tables
