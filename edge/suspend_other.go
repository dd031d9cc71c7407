//go:build !linux

package edge

import "time"

// suspended is unknown here, so a suspend counts as a step of the gateway's clock.
func suspended() time.Duration { return 0 }
