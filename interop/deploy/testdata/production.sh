# What a company has before it installs Ottla: a public certificate, an authority for clients, and secrets.
new=(openssl req -x509 -newkey rsa:2048 -nodes -days 365)
# issue AUTHORITY NAME OPTION…
issue() { "${new[@]}" -CA "$1/ca.pem" -CAkey "$1/ca.key" -subj "/CN=$2" -keyout "$1/$2.key" -out "$1/$2.crt" -addext basicConstraints=CA:false "${@:3}"; }
for authority in public clients; do
  mkdir $authority
  "${new[@]}" -subj /CN=$authority -keyout $authority/ca.key -out $authority/ca.pem -addext keyUsage=keyCertSign
done
issue public site -addext extendedKeyUsage=serverAuth -addext 'subjectAltName=DNS:id.example.com,DNS:kafka.example.com,DNS:*.kafka.example.com'
issue clients billing -addext extendedKeyUsage=clientAuth
issue clients ottla-node -addext extendedKeyUsage=clientAuth
kubectl create secret tls kafka-example-com -n kafka --cert public/site.crt --key public/site.key
kubectl create secret generic public-ca -n kafka --from-file=ca.crt=public/ca.pem
kubectl create secret generic ottla-prometheus -n kafka --from-literal=username=prometheus --from-literal=password=scraping
printf secret >client-secret
