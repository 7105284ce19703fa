#!/bin/sh
# Puts the server of deploy/nginx/stemedb.conf in place. From 1.25.1 on nginx wants HTTP/2 switched
# on by a line of its own. The image of nginx runs this before nginx.
set -eu
version=$(nginx -v 2>&1 | sed 's/.*nginx\///; s/[^0-9.].*//')
change=
if [ "$(printf '%s\n' 1.25.1 "$version" | sort -V | head -n 1)" = 1.25.1 ]; then
    change='s/^\( *\)\(listen 443 ssl\) http2;/\1\2;\n\1http2 on;/'
fi
# The request log goes to the container's output.
sed -e "$change" -e 's|/var/log/nginx/stemedb.log|/dev/stdout|' /etc/nginx/stemedb.conf \
    >/etc/nginx/conf.d/default.conf
