# from: install-mke-certificates: let MKE read its certificate again
# script: crates/product/src/mke/scripts/reload_certificate.sh
# user: root
