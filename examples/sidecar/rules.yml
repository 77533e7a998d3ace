domain: shop
descriptors:
  # Each user has 100 requests in any ten seconds.
  - key: user
    rate_limit: {limit: 100, period: 10s, algorithm: sliding-window}
