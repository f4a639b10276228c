package proxy

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/hostlimit"
)

// hostLimitsInterval is the time between two questions for the limits of addresses.
const hostLimitsInterval = 2 * time.Second

// followHostLimits applies what is set for all nodes. While no node responds, the last limits stay.
func (g *Gateway) followHostLimits(ctx context.Context) {
	for ctx.Err() == nil {
		if settings, err := g.askHostLimits(ctx); err == nil {
			g.hosts.Update(ctx, settings, g.log)
		} else {
			g.log.Debug("cannot ask for the limits of addresses", "err", err)
		}
		_ = pace.Sleep(ctx, hostLimitsInterval) // the loop looks at ctx
	}
}

// askHome asks a node in the gateway's own name.
func (g *Gateway) askHome(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if _, err := g.view.awaitHome(ctx); err != nil {
		return nil, err
	}
	l, err := g.view.controlLink()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, heartbeatLimit)
	defer cancel()
	return g.ask(ctx, l, req, gatewayClient)
}

func (g *Gateway) askHostLimits(ctx context.Context) (settings hostlimit.Settings, _ error) {
	allNodes := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ConfigNames: []string{config.MaxPerIP, config.MaxPerIPOverrides}}
	resp, err := g.askHome(ctx, &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{allNodes}})
	if err != nil {
		return settings, err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if r.ErrorCode != 0 {
			return settings, kerr.ErrorForCode(r.ErrorCode)
		}
		for _, c := range r.Configs {
			switch {
			case c.Value == nil:
			case c.Name == config.MaxPerIP:
				settings.Default = *c.Value
			case c.Name == config.MaxPerIPOverrides:
				settings.Overrides = *c.Value
			}
		}
	}
	return settings, nil
}
