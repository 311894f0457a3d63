"""Appends a row to a table and deletes some, as another engine does beside a writer.

Arguments: the catalog's properties as JSON, the table, the id of the new row, the filter of the rows to delete.
"""

import json
import sys

import pyarrow
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import CommitFailedException, ValidationException

catalog = RestCatalog("lake", **json.loads(sys.argv[1]))


def commit(change):
    for _ in range(30):
        try:
            return change(catalog.load_table(sys.argv[2]))
        except (CommitFailedException, ValidationException) as conflict:
            print(conflict, file=sys.stderr)
    sys.exit("too many conflicts")


row = {"id": int(sys.argv[3]), "_kafka_offset": 0}
commit(lambda table: table.delete(sys.argv[4]))
commit(lambda table: table.append(pyarrow.Table.from_pylist([row], schema=table.schema().as_arrow())))
