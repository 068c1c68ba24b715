# Local plugins only, at the versions pinned in tools/: generation needs no
# network and gives the same bytes on every machine.
version: v2
plugins:
  - local: [go, run, -modfile=tools/protoc-gen-go.mod, google.golang.org/protobuf/cmd/protoc-gen-go]
    out: .
    opt: paths=source_relative
  - local: [go, run, -modfile=tools/protoc-gen-go-grpc.mod, google.golang.org/grpc/cmd/protoc-gen-go-grpc]
    out: .
    opt: paths=source_relative
