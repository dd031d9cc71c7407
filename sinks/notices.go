package sinks

// Noticer is a Sink with something that an operator should do. The status of its node shows that.
type Noticer interface {
	// Notices returns complete sentences. Any goroutine may call it, and it does not wait for a write.
	Notices() []string
}
