package store

import (
	"io"
	"net/http"
)

// TestInterface returns the HTTP routes through which "murmur contract" tests a store: GET, PUT and
// DELETE /rows/KEY at a quorum, and GET /local/KEY. It authenticates nobody.
func (s *Store) TestInterface() http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, respond func(r *http.Request, key string) ([]byte, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			switch value, err := respond(r, r.PathValue("key")); {
			case err != nil:
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			case value == nil && r.Method == http.MethodGet:
				w.WriteHeader(http.StatusNotFound)
			default:
				w.Write(value)
			}
		})
	}
	route("GET /rows/{key}", func(r *http.Request, key string) ([]byte, error) {
		return s.Get(r.Context(), key)
	})
	route("PUT /rows/{key}", func(r *http.Request, key string) ([]byte, error) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		return nil, s.Put(r.Context(), key, value)
	})
	route("DELETE /rows/{key}", func(r *http.Request, key string) ([]byte, error) {
		return nil, s.Delete(r.Context(), key)
	})
	route("GET /local/{key}", func(_ *http.Request, key string) ([]byte, error) {
		return s.GetLocal(key)
	})
	return mux
}
