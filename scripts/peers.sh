#!/usr/bin/env bash
# Installs the peers that interop/ tests Ottla with: kcat, Apache Kafka with its
# tools and Java clients, and the clients for Python and Node. Versions are
# pinned by interop/java/pom.xml, interop/python/requirements.txt and
# interop/node/package-lock.json. The programs in examples/ get the libraries that
# their own folders name.
#
# kcat, Java, Maven, Python, npm and the ext4 tools are system packages: as root on
# Debian the script installs them with apt. Everything else goes into .peers (or
# $OTTLA_PEERS_DIR). The script reports missing peers, and their tests skip. It then
# fails only with OTTLA_PEERS=required. A second run does nothing.
#
# The S3 servers come from conda-forge, by micromamba, mamba or conda, pinned by
# internal/testkit/s3test/*.txt: MinIO, and Garage in the long and full forms.
# Those forms add Azurite from npm, pinned by internal/testkit/s3test/azurite.
#
# The argument "short" installs only what `make check` uses.
# The long and full forms and the argument "migration" add Apache Kafka 3.9 and 4.3, and the JMX exporter.
# They also add Debian's MIT Kerberos.
# The long and full forms and the argument "cloud" add the XFS tools.
# The long and full forms and the argument "conformance" add Apache Kafka's own tests.
# The argument "rabbitmq" adds Debian's RabbitMQ, for a benchmark.
# The long and full forms add nginx, HAProxy, Keycloak, Apache Iceberg, and Apache Kafka 2.8 as the source of a mirror.
# They also add the readers of files and tables: Spark, PyIceberg, iceberg-rust, pyarrow and DuckDB,
# and the catalogs Nessie and Unity Catalog.
# The full form adds Flink, Debezium and PostgreSQL.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=${OTTLA_PEERS_DIR:-$PWD/.peers}
mkdir -p "$dir"
missing=()
short=
[ "${OTTLA_TEST:-}-${1:-}" != -short ] || short=1

have() { command -v "$1" >/dev/null 2>&1; }

# system COMMAND PACKAGE: check that a command exists; install it with apt if possible.
system() {
  have "$1" && return 0
  if [ "$(id -u)" = 0 ] && have apt-get; then
    [ -n "${updated:-}" ] || apt-get update -qq
    updated=1
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$2" >/dev/null
    hash -r
  fi
  have "$1" || missing+=("$1")
  have "$1"
}

# part NAME INPUT INSTALL: run INSTALL unless it has been run with the same INPUT.
part() {
  local stamp="$dir/$1/.stamp" want
  want=$(cksum <"$2")
  if [ -e "$stamp" ] && [ "$(cat "$stamp")" = "$want" ]; then return 0; fi
  echo "installing $1 peers into $dir/$1"
  rm -rf "${dir:?}/$1"
  mkdir -p "$dir/$1"
  if "$3" "$dir/$1" "$2"; then
    echo "$want" >"$stamp"
  else
    missing+=("$1 packages")
  fi
}

install_java() {
  mvn -q -B -f "$2" \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -Dstyle.color=never -DoutputDirectory="$1"
}

# Built here, so that a test starts it quickly.
install_keycloak() {
  install_java "$1" "$2" && (cd "$1" && tar -xzf keycloak-*.tar.gz --strip-components=1 && rm keycloak-*.tar.gz && bin/kc.sh build --db=dev-mem >/dev/null)
}

install_python() {
  python3 -m venv "$1" && "$1/bin/pip" install -q --disable-pip-version-check -r "$2"
}

install_node() {
  cp "$(dirname "$2")"/{package.json,package-lock.json,.npmrc} "$1/"
  (cd "$1" && npm ci --silent --ignore-scripts)
}

install_conda() {
  "$conda" create -q -y -p "$1/env" --override-channels -c conda-forge --file "$2" >/dev/null
}

# Unpacked, because an installation would start the service. conda-forge has no promtool.
install_prometheus() {
  (cd "$1" && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb .)
}

# Unpacked, because an installation would start the service.
install_containerd() {
  (cd "$1" && apt-get download -qq containerd containernetworking-plugins catatonit && for deb in *.deb; do dpkg-deb -x "$deb" . || exit; done)
}

# Unpacked, because an installation would start the services. Their libraries are installed.
install_proxies() {
  local libraries
  (cd "$1" && apt-get download -qq nginx haproxy && for deb in *.deb; do dpkg-deb -x "$deb" . || exit; done) || return
  mapfile -t libraries < <(apt-cache depends --important nginx haproxy | awk '/Depends: lib/ {print $2}')
  "$1/usr/sbin/haproxy" -v &>/dev/null ||
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-upgrade "${libraries[@]}" >/dev/null
}

# Unpacked, because an installation would start a KDC. The names of its libraries change with Debian's release.
install_kerberos() {
  local programs=(krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit) libraries
  mapfile -t libraries < <(apt-cache depends --recurse --important "${programs[@]}" |
    grep -E '^lib(k5|kadm5|kdb5|krb5|gssapi-krb5|gssrpc|verto1|verto-libev1|ev4|ss2)[^:]*$')
  (cd "$1" && apt-get download -qq "${programs[@]}" "${libraries[@]}" && for deb in *.deb; do dpkg-deb -x "$deb" . || exit; done)
}

# Unpacked, because an installation would start the service. Erlang's script has the path of an installation.
install_rabbitmq() {
  local erlang
  mapfile -t erlang < <(apt-cache depends --recurse --important rabbitmq-server | grep -E '^erlang-[^:]*$' | grep -v hipe)
  (cd "$1" && apt-get download -qq rabbitmq-server "${erlang[@]}" && for deb in *.deb; do dpkg-deb -x "$deb" . || exit; done &&
    sed -i "s|=/usr/lib/erlang|=$1/usr/lib/erlang|" usr/lib/erlang/bin/erl)
}

system kcat kcat || true
system curl curl || true
[ "${1:-}" != rabbitmq ] || part rabbitmq /etc/debian_version install_rabbitmq
case "${OTTLA_TEST:-}-${1:-}" in
  long-* | full-* | *-migration) ! have apt-get || part kerberos /etc/debian_version install_kerberos ;;
esac
case "${OTTLA_TEST:-}" in
  long | full) ! have apt-get || part proxies /etc/debian_version install_proxies ;;
esac
if [ -z "$short" ]; then
  # The power loss test mounts a disk.
  system mkfs.ext4 e2fsprogs || true
  system mount mount || true
  # The chaos test builds a network.
  system ip iproute2 || true
fi
# The model of a cloud volume has XFS.
case "$(uname -s)-${OTTLA_TEST:-}-${1:-}" in
  Linux-long-* | Linux-full-* | Linux-*-cloud) system mkfs.xfs xfsprogs || true ;;
esac
# The long form runs the program for Windows. Wine takes 700 MB.
case "${OTTLA_TEST:-}-$(uname -sm)" in
  "long-Linux x86_64" | "full-Linux x86_64") system /usr/lib/wine/wine64 wine64 || true ;;
esac
if system java default-jdk-headless && system javac default-jdk-headless && system mvn maven; then
  part java interop/java/pom.xml install_java
  [ -n "$short" ] || part kafka-tiered interop/differential/tiered/pom.xml install_java
  if [ "${OTTLA_TEST:-}" = full ]; then
    part flink interop/txn/flink/pom.xml install_java
    part debezium interop/txn/debezium/pom.xml install_java
  fi
  case "${OTTLA_TEST:-}-${1:-}" in
    long-* | full-* | *-conformance) part conformance interop/conformance/pom.xml install_java ;;
  esac
  [ -n "$short" ] || part apicurio interop/registry/apicurio/pom.xml install_java
  part example-java examples/java/pom.xml install_java
  case "${OTTLA_TEST:-}" in
    long | full)
      part example-iceberg examples/iceberg/pom.xml install_java
      part example-junit examples/junit/pom.xml install_java
      part keycloak interop/console/keycloak/pom.xml install_keycloak
      part spark interop/tables/spark/pom.xml install_java
      part nessie interop/tables/nessie/pom.xml install_java
      part unity interop/tables/unity/pom.xml install_java
      part kafka-2.8 interop/mirror/kafka-2.8/pom.xml install_java
      ;;
  esac
  case "${OTTLA_TEST:-}-${1:-}" in
    long-* | full-* | *-migration)
      for peer in kafka-3.9 kafka-4.3 jmx-exporter; do part "$peer" "interop/migration/$peer/pom.xml" install_java; done
      ;;
  esac
fi
if system python3 python3-venv; then
  part python interop/python/requirements.txt install_python
  part python-tools python/requirements.txt install_python
  part example-python examples/python/requirements.txt install_python
  case "${OTTLA_TEST:-}" in
    long | full)
      part schemathesis interop/rest/requirements.txt install_python
      part tables interop/tables/requirements.txt install_python
      ;;
  esac
fi
if system npm npm; then
  part node interop/node/package-lock.json install_node
  case "${OTTLA_TEST:-}" in
    long | full) part azurite internal/testkit/s3test/azurite/package-lock.json install_node ;;
  esac
  # The test of the console drives a browser.
  if [ -z "$short" ] && system chromium chromium; then
    part browser interop/console/package-lock.json install_node
  fi
fi
if conda=$(command -v micromamba || command -v mamba || command -v conda); then
  [ "${OTTLA_TEST:-}" != full ] || part postgresql interop/txn/debezium/postgresql.txt install_conda
  part minio internal/testkit/s3test/minio.txt install_conda
  case "${OTTLA_TEST:-}" in
    long | full)
      part garage internal/testkit/s3test/garage.txt install_conda
      part nessie-java interop/tables/nessie/java.txt install_conda # Nessie fails on Java 17
      ;;
  esac
else
  missing+=("MinIO and Garage (they need micromamba, mamba or conda)")
fi
# interop/deploy runs the image and the Helm chart.
case "${OTTLA_TEST:-}-$(uname -s)" in
  long-Linux | full-Linux)
    for program in runc podman iptables openssl /usr/lib/podman/{netavark,aardvark-dns}; do system "$program" "${program##*/}" || true; done
    [ -z "$conda" ] || part kubernetes interop/deploy/peers.txt install_conda
    ! have apt-get || part containerd /etc/debian_version install_containerd
    ! have apt-get || part prometheus /etc/debian_version install_prometheus
    if have mvn; then
      part testcontainers interop/deploy/testcontainers/pom.xml install_java
      [ "$OTTLA_TEST" = long ] || part testcontainers-1 interop/deploy/testcontainers/pom-1.xml install_java
    fi
    ;;
esac

if [ ${#missing[@]} -gt 0 ]; then
  echo "missing peers (their tests will skip): ${missing[*]}" >&2
  [ "${OTTLA_PEERS:-}" != required ] || exit 1
fi
