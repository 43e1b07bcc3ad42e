# shellcheck shell=sh
# Runs Ceph's radosgw and Postfix in the current directory, as the first process of a namespace.
#   providers.sh ADDRESS
# Both have TLS with the certificate `cert.pem`: S3 on port 7443, mail on 2587. It creates the file `ready`.
set -eu
address=$1 here=$PWD
openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=providers \
    -addext "subjectAltName=IP:$address"

mkdir -p mail/queue mail/data
chown postfix mail/data
cat > mail/main.cf <<END
compatibility_level = 3.6
queue_directory = $here/mail/queue
data_directory = $here/mail/data
maillog_file = $here/mail.log
maillog_file_prefixes = $here
myhostname = mail.example.org
mydestination =
inet_protocols = ipv4
relay_domains = example.org
relay_transport = discard
smtpd_peername_lookup = no
smtpd_tls_security_level = encrypt
smtpd_tls_chain_files = $here/key.pem $here/cert.pem
smtpd_helo_required = yes
smtpd_helo_restrictions = reject_non_fqdn_helo_hostname
smtpd_relay_restrictions = reject_unauth_destination
header_checks = regexp:{ {/^Subject:/ INFO} }
END
cat > mail/master.cf <<END
$address:2587 inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
anvil unix - - n - 1 anvil
proxymap unix - - n - - proxymap
discard unix - - n - - discard
postlog unix-dgram n - n - 1 postlogd
END
postfix -c "$here/mail" start

# One monitor, and one disk in memory.
mkdir -p ceph/mon ceph/osd
export CEPH_CONF="$here/ceph/ceph.conf"
cat > "$CEPH_CONF" <<END
[global]
fsid = $(cat /proc/sys/kernel/random/uuid)
mon host = v2:$address:3300
public addr = $address
run dir = $here/ceph
admin socket =
log file = $here/ceph/\$name.log
mon cluster log file = $here/ceph/cluster.log
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
mon data = $here/ceph/mon
mon data avail crit = 0
osd data = $here/ceph/osd
osd objectstore = memstore
memstore device bytes = 2147483648
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd crush chooseleaf type = 0
rgw data = $here/ceph
rgw frontends = beast ssl_endpoint=$address:7443 ssl_certificate=$here/cert.pem ssl_private_key=$here/key.pem
END
ceph-mon --id a --mkfs --keyring /dev/null
ceph-mon --id a
ceph osd create
ceph-osd --id 0 --mkfs --no-mon-config
ceph-osd --id 0 --no-mon-config
radosgw-admin user create --uid company --display-name company --access-key COMPANY --secret-key "$SECRET" > /dev/null
radosgw --name client.rgw

touch ready
exec sleep infinity
