#!/bin/sh
# Writes the keys, certificates and stores in openssl/, so that the tests need no openssl. The keys protect nothing.
# Use OpenSSL 3.0 or 3.1: they sign leaves of version 1, as users of the usual tutorial have them.
set -eu
export LC_ALL=C.UTF-8
cd "$(dirname "$0")"
rm -rf openssl && mkdir -p openssl/work && cd openssl

# Only `openssl ca` takes a start date. A fixed one keeps the files valid on a machine whose clock is behind.
cat > work/config <<END
[ca]
default_ca = own
[own]
database = work/index
serial = work/serial
new_certs_dir = work
unique_subject = no
policy = any
default_md = sha256
default_startdate = 20200101000000Z
default_enddate = 21200101000000Z
[any]
organizationName = optional
commonName = supplied
[authority]
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid:always
basicConstraints = critical,CA:true
[node]
subjectAltName = DNS:localhost
extendedKeyUsage = serverAuth,clientAuth
END
touch work/index
echo 01 > work/serial
# Arguments: the key, the subject, and options of `openssl ca`.
sign() {
    openssl req -new -key "$1" -subj "$2" -out work/request
    shift 2
    openssl ca -batch -notext -config work/config -keyfile rsa.key -in work/request "$@"
}

openssl genrsa -out rsa.key 2048
sign rsa.key /CN=ca -selfsign -extensions authority > ca.crt
openssl x509 -in ca.crt -outform DER -out ca.der
for curve in 256 384 521; do openssl ecparam -genkey -name P-$curve -out p$curve.key; done
openssl genpkey -algorithm ed25519 -out ed.key
for key in rsa p256 p384 p521 ed; do sign $key.key /O=Example/CN=localhost -cert ca.crt > $key.crt; done

# The forms of a PEM key.
while read -r name command; do
    openssl $command -in rsa.key -passout pass:sécret | cat - rsa.crt > "$name.pem"
done <<END
pkcs8-plain pkcs8 -topk8 -nocrypt
traditional-plain rsa -traditional
traditional-aes256 rsa -traditional -aes256
traditional-des3 rsa -traditional -des3
pkcs8-default pkcs8 -topk8
pkcs8-des3-sha1 pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1
pkcs8-aes128-sha512 pkcs8 -topk8 -v2 aes128 -v2prf hmacWithSHA512
pkcs8-v1-3des pkcs8 -topk8 -v1 PBE-SHA1-3DES
pkcs8-v1-rc4 pkcs8 -topk8 -v1 PBE-SHA1-RC4-128 -provider legacy -provider default
pkcs8-v1-md5-des pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default
END

# Pairs of a PKCS #12 key store and trust store.
while read -r name password options; do
    openssl pkcs12 -export $options -passout "$password" -inkey p256.key -in p256.crt -certfile ca.crt -out "$name-keys.p12"
    openssl pkcs12 -export $options -passout "$password" -nokeys -in ca.crt -out "$name-trust.p12"
done <<END
default pass:sécret
default-empty pass:
legacy pass:sécret -legacy
legacy-empty pass: -legacy
mixed pass:a-password-that-is-longer-than-one-block-of-sha-1 -macalg sha512 -keypbe aes-128-cbc -certpbe PBE-SHA1-3DES
unprotected pass: -nomac -keypbe NONE -certpbe NONE
END

# Stores that must be refused.
openssl dsaparam -genkey 1024 | openssl pkcs8 -topk8 -nocrypt | cat - rsa.crt > dsa.pem
openssl genrsa 1024 | cat - rsa.crt > short.pem
openssl pkcs8 -topk8 -scrypt -in ed.key -passout pass:a | cat - ed.crt > scrypt.pem
openssl pkcs12 -export -inkey ed.key -in ed.crt -passout pass: | head -c 500 > cut.p12
sign ed.key /CN=localhost -cert ca.crt -md sha1 | cat - ed.key > sha1.pem

# Samples for the fuzz test. Without a MAC and with one iteration, damage reaches the inner structures.
sign p256.key /CN=node -cert ca.crt -extensions node | cat - ca.crt > work/chain
openssl pkcs8 -topk8 -nocrypt -in p256.key | cat - work/chain > fuzz-plain.pem
export='openssl pkcs12 -export -in fuzz-plain.pem -passout pass:hunter2 -iter 1'
$export -out fuzz-mac.p12
$export -nomac -out fuzz-aes.p12 -certpbe aes-256-cbc
$export -nomac -out fuzz-legacy.p12 -legacy -certpbe PBE-SHA1-RC2-40
$export -nomac -out fuzz-plain.p12 -certpbe NONE -keypbe NONE
openssl pkcs8 -topk8 -iter 1 -in p256.key -passout pass:hunter2 | cat - work/chain > fuzz-pkcs8.pem
openssl ec -aes128 -in p256.key -passout pass:hunter2 | cat - work/chain > fuzz-traditional.pem

rm -r work
chmod 644 ./*
