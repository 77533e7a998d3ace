# No image is published: build examples/docker/Dockerfile, and push it to where your cluster pulls from.
image: peer-ring:latest
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# At least 3.
replicas: 3

# The secret with certificates and users. With null there is no TLS, and everybody has every right.
secret: peer-ring

storage:
  size: 4Gi
  className: null

resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 1Gi}

nodeSelector: {}
tolerations: []
podAnnotations: {}

# The rate limiter's rules: a list of domains. With any, Envoy's service is at port 7801. A change restarts no pod.
rules: []

# A node's configuration. The chart sets cluster, listen, discovery, data.directory, tls and users itself.
config:
  ring:
    bootstrap_expect: 3
  data:
    durability: interval
    cache_bytes_max: 128MiB
  # Half of the container's memory is for requests, and the rest for the cache, the disk and the keys.
  node:
    threads: 2
  fronts:
    limits:
      memory_bytes_max: 128MiB
  requests:
    inflight_bytes_max: 64MiB
  links:
    queue_bytes_max: 8MiB
    large_queue_bytes_max: 24MiB
  log:
    format: json
