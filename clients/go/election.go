package holdfast

import "context"

// Lead campaigns in an election, and runs the work in each leadership term. It
// campaigns again after losing leadership, and with a backoff after the work
// has failed; see [OnError].
//
// Lead returns nil when the work returns nil while leading. Otherwise it returns
// the cause of ctx, [ErrClosed], or an error that another campaign would not
// fix. That includes [ErrDenied], unless [RetryDenied] is set.
func (c *Client) Lead(ctx context.Context, name string, work Work, opts ...Option) error {
	o := options{recipe: recipeLead}
	if err := o.apply(opts); err != nil {
		return err
	}
	if o.onError == nil {
		o.onError = func(err error) { c.log.Error("holdfast: a leader or candidate failed", "lock", name, "error", err) }
	}
	return c.supervise(ctx, o, func(campaign context.Context) (round, error) {
		grant, err := c.acquire(campaign, name, o)
		if err != nil {
			return round{}, err
		}
		electedAt := c.now()
		r := c.hold(campaign, grant, nil).run(work)
		return round{isLast: r.isComplete(), failure: r.failure(), worked: c.now().Sub(electedAt)}, nil
	})
}
