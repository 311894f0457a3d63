"""Prints for each filter the rows of a table, its distinct ids and their sum, as PyIceberg reads them.

Arguments: the catalog's properties as JSON, the table, the filters.
A filter that begins with "rust:" is for iceberg-rust, through DataFusion.
"""

import json
import sys

from datafusion import SessionContext
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg_core.datafusion import IcebergDataFusionTable
from pyiceberg_core.manifest import read_manifest_entries

table = RestCatalog("lake", **json.loads(sys.argv[1])).load_table(sys.argv[2])
for row_filter in sys.argv[3:]:
    if row_filter.startswith("rust:"):
        session = SessionContext()
        storage = {name: value for name, value in table.io.properties.items() if name.startswith(("s3.", "client."))}
        session.register_table("t", IcebergDataFusionTable(table.name(), table.metadata_location, storage))
        rows = session.sql("select id from t where " + row_filter.removeprefix("rust:")).to_arrow_table()
    else:
        rows = table.scan(row_filter=row_filter).to_arrow()
    present = rows["id"].drop_null().to_pylist()
    print(len(rows), len(set(present)), sum(present))

# The scan through DataFusion also finds the rows of a file whose day it reads as null, so compare the days too.
if any(row_filter.startswith("rust:") for row_filter in sys.argv[3:]):
    for manifest in table.current_snapshot().manifests(table.io):
        with table.io.new_input(manifest.manifest_path).open() as file:
            days = [entry.data_file.partition[0] for entry in read_manifest_entries(file.read()).entries()]
        expected = [entry.data_file.partition[0] for entry in manifest.fetch_manifest_entry(table.io, discard_deleted=False)]
        assert [day and day.value() for day in days] == expected, manifest.manifest_path
