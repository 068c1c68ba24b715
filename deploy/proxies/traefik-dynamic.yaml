# Traefik on port 8000 limits the application on port 9000, with an agent on port 8080:
#
#   traefik --entrypoints.web.address=127.0.0.1:8000 --providers.file.filename=traefik-dynamic.yaml
#
# Do not name this file traefik.yaml: Traefik would load it as its static configuration, and
# ignore the flags. See docs/integrations/proxies.md.
http:
  middlewares:
    ratelimit:
      forwardAuth:
        address: http://127.0.0.1:8080/v1/auth/api/key=header:X-Api-Key,ip/exempt.method=OPTIONS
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
