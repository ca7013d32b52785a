"""What a migration changes for clients, from the preflight's table."""
import re

from markup import C_STRING, ROOT, c_text, columns, line

SCOPES = {"WITH_AUTH": "With authentication enabled", "ALWAYS": "In every cluster"}


def tables() -> str:
    source = (ROOT / "src/tools/doctor/client_changes_table.h").read_text()
    page = ""
    for scope, title in SCOPES.items():
        page += f"\n### {title}\n" + columns("since etcd", "change", "affects", "what to do")
        for row in re.findall(rf"^CHANGE\({scope}" + rf",((?:\s*{C_STRING})+)" * 4, source, re.M):
            page += line(*map(c_text, row))
    return page
