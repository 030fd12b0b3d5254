module murmuration/judge

go 1.27

require (
	github.com/anishathalye/porcupine v1.3.1
	golang.org/x/sys v0.51.0
)
