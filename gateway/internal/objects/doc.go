// Package objects gives each object that an LLM provider stores an owner and a home (ADR 0046).
// The gateway calls it.
//
// A Scope belongs to one request. It encrypts the provider's IDs in the response for the caller's
// team, together with the deployment that has the object, and decrypts the IDs in the request. Its
// invariants are:
//   - a request names an object only by an ID that decrypts for its owner, or that the Index gives
//     to its owner; the Policy's legacy teams may also name objects that have no owner;
//   - only the provider chooses an ID, so a response encrypts none that the caller wrote;
//   - a batch job's input file was parsed whole when it was uploaded;
//   - only the owner's requests turn an encrypted ID back into the provider's;
//   - the same owner, home and ID always give the same encrypted ID;
//   - an object has the ID that it got when it was created, whichever form a request uses;
//   - everything that is not an ID passes unchanged.
//
// An encrypted ID that the package overlooks in a request reaches the provider as it is, where it
// names nothing. A raw ID is checked only in the fields that the package knows.
//
// An Index records in the cluster the owner and the home of each object that providers list or
// name in webhooks. Losing an entry can hide an object, but does not open it to other teams. A List
// shows an entry only to its owner, and one that is older than the index to the legacy teams.
//
// Classify says which routes are open to virtual keys.
package objects
