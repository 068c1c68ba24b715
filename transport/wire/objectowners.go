package wire

import (
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeObjectOwners returns the wire form of entries of the object index.
func EncodeObjectOwners(in []access.ObjectOwner) (out []*leasedv1.ObjectOwner) {
	for _, e := range in {
		out = append(out, &leasedv1.ObjectOwner{Object: e.Object, Owner: e.Owner, Home: e.Home})
	}
	return out
}

// DecodeObjectOwners is the inverse of EncodeObjectOwners.
func DecodeObjectOwners(in []*leasedv1.ObjectOwner) (out []access.ObjectOwner) {
	for _, e := range in {
		out = append(out,
			access.ObjectOwner{Object: e.GetObject(), Owner: e.GetOwner(), Home: e.GetHome()})
	}
	return out
}
