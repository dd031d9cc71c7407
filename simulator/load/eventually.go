package load

import (
	"context"
	"fmt"
	"time"

	"signalbox/internal/errcode"
	"signalbox/internal/routine"
)

// Eventually calls try until it succeeds, it returns an errcode.Invalid error, or limit has passed. After a timeout, it
// returns an error that names what it waited for and wraps the last error of try.
func Eventually(ctx context.Context, limit time.Duration, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil || errcode.Of(err) == errcode.Invalid {
			return err
		}
		if !routine.Pause(ctx, 100*time.Millisecond) {
			return fmt.Errorf("waited %s for %s: %w", limit, what, err)
		}
	}
}
