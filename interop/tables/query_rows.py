"""Prints keys and values of the rows that DuckDB finds in kafka.orders. Arguments: the catalog's URL, the query."""

import sys

import duckdb
from pyiceberg.catalog.rest import RestCatalog

orders = RestCatalog("lake", uri=sys.argv[1]).load_table("kafka.orders").scan().to_arrow()
db = duckdb.connect(config={"autoinstall_known_extensions": False})
db.execute("create schema kafka")
db.from_arrow(orders).create("kafka.orders")
print(db.sql(sys.argv[2]).select("_kafka_key", "_kafka_json").order("1").fetchall())
