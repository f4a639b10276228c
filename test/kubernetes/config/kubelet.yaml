kind: KubeletConfiguration
apiVersion: kubelet.config.k8s.io/v1beta1
protectKernelDefaults: true
failSwapOn: false
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubernetes/volume-plugins
imageGCHighThresholdPercent: 100 # a deleted image cannot be pulled again
evictionHard: {nodefs.available: 100Mi}
clusterDNS: [10.77.0.1]
clusterDomain: cluster.local
# The kubelet listens only on the loopback interface of the private network.
address: 127.0.0.1
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
