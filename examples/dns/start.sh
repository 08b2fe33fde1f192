#!/bin/sh
# Writes the settings and the zone of gdnsd from DNS_NAME and DNS_HOSTS, and starts it.
set -euf

fail() { echo "error: $*" >&2; exit 1; }
matches() { printf %s "$1" | grep -Eqxz "$2"; }

name=${DNS_NAME%.}
matches "$name" '[a-z0-9-]+(\.[a-z0-9-]+){2,}' ||
  fail "DNS_NAME \"$DNS_NAME\" is not a valid name: use a subdomain in lower case, such as edge.example.com"

# The name servers are edge-1.example.com and so on. Outside the zone, they need no glue records.
server() { echo "${name%%.*}-$1.${name#*.}."; }

byte='(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])'
v4='' v6='' sources='' servers='' records='' count=0
for host in $DNS_HOSTS; do
  count=$((count + 1))
  servers="$servers
@ NS $(server $count)"
  records="$records
  $name. NS $(server $count)"
  ! matches "$host" '.*\..*,.*\..*' ||
    fail "\"$host\" in DNS_HOSTS has two IPv4 addresses: put a space between hosts"
  for address in $(echo "$host" | tr , ' '); do
    if matches "$address" "$byte(\\.$byte){3}"; then
      type=A v4="$v4 \"$address\""
    elif matches "$address" '[0-9a-fA-F]*(:[0-9a-fA-F]*){2,7}'; then
      type=AAAA v6="$v6 \"$address\""
    else
      fail "\"$address\" in DNS_HOSTS is not an IP address"
    fi
    records="$records
  $(server $count) $type $address"
    # The route names this host's own address, also if the provider translates it to the public one.
    # A host may have no route for IPv6.
    sources="$sources $(ip -o route get "$address" 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p')"
  done
done

# Not on all addresses, because systemd-resolved has port 53 of 127.0.0.53.
# A host with a route for IPv6 may have only a link-local address, at which gdnsd cannot listen.
listen=$(for address in $sources; do echo "\"$address\""; done | sed '/^"fe80:/d' | sort -u | tr '\n' ' ')
[ -n "$listen" ] || fail "this host has no route to an address in DNS_HOSTS"

mkdir -p /etc/gdnsd/zones
cat >/etc/gdnsd/config <<END
options => { listen => [ $listen ], udp_threads => 1, tcp_threads => 1 }
service_types => {
  edge => {
    plugin => http_status, url_path => /.well-known/swarmd/health, vhost => "$name",
    interval => 2, timeout => 1, down_thresh => 3, ok_thresh => 2, up_thresh => 3
  }
}
plugins => {
  multifo => {
    # One host that serves is enough. If none does, the answer has all.
    hosts => { service_types => edge, up_thresh => 0.001, ${v4:+addrs_v4 => [$v4 ],} ${v6:+addrs_v6 => [$v6 ]} }
  }
}
END
cat >"/etc/gdnsd/zones/$name" <<END
\$TTL 3600
@ 60 SOA $(server 1) hostmaster.${name#*.}. 1 7200 1800 259200 60$servers
@ 10/10 DYNA multifo!hosts
END

echo "Create these records at your DNS provider, and point your sites to $name with CNAME records:$records"
exec gdnsd start
