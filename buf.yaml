# The module's root is the repository's root, so that a file is registered under a
# path such as transport/leasedv1/leased.proto: a bare leased.proto could collide
# with another package's in one binary.
version: v2
modules:
  - path: .
    includes:
      - agent/throttlekitv1
      - transport/leasedv1
lint:
  use:
    - STANDARD
  except:
    # Package leased.v1 lives beside the code that uses it, not in leased/v1.
    - PACKAGE_DIRECTORY_MATCH
    # A service is named for what it serves: Leases, Budgets, Cluster.
    - SERVICE_SUFFIX
breaking:
  use:
    - WIRE_JSON
