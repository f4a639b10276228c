#!/usr/bin/env bash
# Installs a pinned Keycloak into the user's cache unless it is there, and prints the path of its start
# script. It needs Java 25 and Maven 3.10.
set -euo pipefail
version=26.7.3
cache=${XDG_CACHE_HOME:-$HOME/.cache}/raftsman
dir=$cache/keycloak-$version
if [ ! -e "$dir/installed" ]; then
	mkdir -p "$cache"
	cd "$cache"
	flock maven.lock mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
		-Dartifact="org.keycloak:keycloak-quarkus-dist:$version:tar.gz" -DoutputDirectory="$cache" >&2
	tar -xzf "keycloak-quarkus-dist-$version.tar.gz"
	rm "keycloak-quarkus-dist-$version.tar.gz"
	"$dir/bin/kc.sh" build --db dev-mem >&2
	touch "$dir/installed"
fi
echo "$dir/bin/kc.sh"
