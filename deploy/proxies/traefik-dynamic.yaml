# Traefik on port 8000 limits the application on port 9000, with an agent on port 8080:
#
#   traefik --entrypoints.web.address=127.0.0.1:8000 --providers.file.filename=traefik-dynamic.yaml
#
# Behind a load balancer, append /hops=2 to the rule, and pass the load balancer's network:
#
#   --entrypoints.web.forwardedheaders.trustedips=10.0.0.0/8
#
# Do not name this file traefik.yaml: Traefik would load it as its static configuration, and
# ignore the flags. See docs/integrations/proxies.md.
http:
  middlewares:
    ratelimit:
      chain:
        middlewares: [strip-forwarded, leased]
    # A load balancer passes these headers on from the client, which could claim an exemption.
    strip-forwarded:
      headers:
        customRequestHeaders: {X-Forwarded-Method: "", X-Forwarded-Uri: "", X-Forwarded-Host: ""}
    leased:
      forwardAuth:
        # The agent does not verify API keys, so every request also counts against its address.
        address: http://127.0.0.1:8080/v1/auth/api/key=ip/+/api/key=secret:X-Api-Key/optional=true
        trustForwardHeader: true  # the entry point removes the headers of untrusted peers
  routers:
    app:
      rule: PathPrefix(`/`)
      middlewares: [ratelimit]
      service: app
  services:
    app:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:9000
