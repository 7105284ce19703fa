#!/bin/sh
# Makes a self-signed certificate where nginx has none, so that it starts at once. The
# image of nginx runs this before nginx.
set -eu
cd /etc/nginx/tls
[ ! -e stemedb.crt ] || exit 0
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
    -subj /CN=localhost \
    -addext "subjectAltName=DNS:localhost,IP:127.0.0.1" -keyout stemedb.key -out stemedb.new
mv stemedb.new stemedb.crt # last: where it is, the key is
