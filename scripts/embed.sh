#!/bin/sh
# Prints each file as a C array that is named after it: page.css becomes page_css.
set -eu
for file; do
    echo "static const unsigned char $(basename "$file" | tr . _)[] = {"
    od -An -v -tu1 "$file" | sed 's/[0-9]\{1,\}/&,/g'
    echo "};"
done
