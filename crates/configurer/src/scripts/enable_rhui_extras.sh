
service=http://169.254.169.254/latest
token=$(curl -s --noproxy '*' -m 2 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "$service/api/token" 2>/dev/null) || exit 0
if curl -s --noproxy '*' -m 2 -H "X-aws-ec2-metadata-token: $token" "$service/dynamic/instance-identity/document" 2>/dev/null |
  grep -q region; then
  tool=$(command -v dnf || command -v yum) || exit 0
  "$tool" install -y -q rh-amazon-rhui-client || true
fi
