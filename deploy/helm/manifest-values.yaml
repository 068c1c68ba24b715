# The values from which "make manifests" generates deploy/kubernetes.yaml.

# The manifest must contain no keys.
tls: {existingSecret: leased-node}
access: {existingSecret: leased-tokens}
# The volumes of an existing installation may share a host.
spread: {hosts: preferred}
