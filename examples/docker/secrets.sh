#!/bin/sh
# Makes the certificates and users of the examples, in ./secrets. It needs `peer-ring` on this machine.
set -eu

# Only you can enter the directory. The files are readable, because a container runs as another user.
mkdir -m 700 secrets
peer-ring certs secrets "$@"
peer-ring user admin 'read,write,operate:*' --file secrets/users >secrets/admin.password
peer-ring user app read,write:default --file secrets/users >secrets/app.password
chmod 644 secrets/node.key secrets/users secrets/admin.password
