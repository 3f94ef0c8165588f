"""A check for Schemathesis: what fits the OpenAPI document is never refused as malformed.

Its own check wants a success. But no schema can say what is valid SQL, a signature or the cursor of an earlier page.
Those errors have codes of their own.
"""

import json
import re

import schemathesis
from schemathesis.generation import GenerationMode

# No pattern can state the range of a number in a string: durations and Hrana's integers have 64 bits.
MAY_OVERFLOW = re.compile(r'"ttl": "[^"]*\d{7}|"value": "-?9\d{18}"')


@schemathesis.check
def document_allows_nothing_malformed(ctx, response, case):
    generation = case.meta.generation if case.meta else None
    if response.status_code != 400 or generation is None or generation.mode != GenerationMode.POSITIVE:
        return
    if MAY_OVERFLOW.search(json.dumps(case.body, default=str)):
        return
    answer = response.json()
    # Whether a statement names its SQL correctly depends on what its Hrana stream has stored.
    if "sql_id" in answer["error"]:
        return
    # Nor can a schema say what is a valid regular expression.
    if answer["error"].startswith("invalid 'match': Invalid regular expression"):
        return
    assert answer["code"] != "GATEWAY_REQUEST_INVALID", f"the document allows it: {answer['error']}"
