# All but the last readings of the outage become backlog.
live_window: 2s
idle_after: 1h
max_backoff: 1s
mappings: [{topic: in/tunnel, time: {clock: keep}}]
