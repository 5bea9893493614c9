# from: join-workers: join the swarm
# script: crates/configurer/src/scripts/join_swarm.sh
# user: root
# host: w1
# stdin: {"ListenAddr":"0.0.0.0:2377","AdvertiseAddr":"10.77.1.11:2377","RemoteAddrs":["10.77.1.1:2377"],"JoinToken":"SWMTKN-1-3f75tzov1j46ggmads6ncrfrydpku211hh4lbpixth9az7xnkf-dvwne2ghp0x7qr49jlhybc2eo"}
