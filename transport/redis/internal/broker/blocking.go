package broker

import (
	"context"
	"math"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// BlockingConn is a dedicated connection for BLMOVE or BLPOP. It interrupts a command with
// CLIENT UNBLOCK from another connection and still reads the reply, which may carry a job.
type BlockingConn struct {
	Client *goredis.Client // has a single connection

	pool         *Pool
	slot         int
	longestBlock time.Duration
	interrupt    Interrupt
	id           atomic.Int64 // CLIENT ID, or 0 if unknown
	failover     atomic.Bool

	mu       sync.Mutex
	conn     net.Conn
	connAddr string
	master   string // the last known master of the slot
}

// Interrupt is how a blocking command is ended early.
type Interrupt uint8

const (
	ByUnblock    Interrupt = iota // CLIENT UNBLOCK
	ByTimeout                     // wait for the reply
	ByDisconnect                  // close the connection
)

const (
	// ShortBlock limits a wait for jobs on a server without CLIENT UNBLOCK.
	ShortBlock = 500 * time.Millisecond
	// CLIENT UNBLOCK is repeated, because it does nothing before the command has blocked.
	unblockInterval = 10 * time.Millisecond
	unblockTimeout  = 2 * time.Second
	// redirectBackoff prevents a busy loop between two nodes that redirect to each other.
	redirectBackoff = 20 * time.Millisecond
)

// CanUnblock reports whether the server allows CLIENT ID and CLIENT UNBLOCK.
func (q *Queue) CanUnblock(ctx context.Context) bool {
	const unusedID = math.MaxInt64
	client := q.Client()
	allowed, err := Share(ctx, q, client, "unblock", recentRetention, func() (bool, error) {
		err := client.ClientID(ctx).Err()
		if err == nil {
			err = client.ClientUnblock(ctx, unusedID).Err()
		}
		if isDown(err) {
			return false, err
		}
		return err == nil, nil
	})
	return allowed || (err != nil && !IsReply(err))
}

// Seconds formats the timeout argument of a blocking command.
func Seconds(d time.Duration) string {
	return strconv.FormatFloat(float64(max(d.Milliseconds(), 1))/1000, 'f', -1, 64)
}

// NewBlockingConn returns a connection for commands that block for up to timeout. It
// connects on first use. setup, if not nil, runs after each connect.
func NewBlockingConn(q *Queue, timeout time.Duration, interrupt Interrupt, setup func(context.Context, *goredis.Conn) error) *BlockingConn {
	return q.newBlockingConn(q.Keys.Slot, timeout, interrupt, setup)
}

func (p *Pool) newBlockingConn(slot int, timeout time.Duration, interrupt Interrupt, setup func(context.Context, *goredis.Conn) error) *BlockingConn {
	b := &BlockingConn{pool: p, slot: slot, longestBlock: timeout, interrupt: interrupt}
	o := p.Endpoint.Options
	o.PoolSize = 1
	o.ReadTimeout = timeout + CommandTimeout
	o.Dialer = b.dial
	if interrupt == ByUnblock {
		onConnect(&o, b.readID)
	}
	if setup != nil {
		onConnect(&o, setup)
	}
	b.Client = goredis.NewClient(&o)
	b.Client.AddHook(hook(b.disconnectOnRedirect))
	p.blocking.Store(b, nil)
	return b
}

// Do runs call and interrupts it when stop closes. It always waits for call to return.
// It returns false if the interrupt timed out; the command may then have run or not.
func (b *BlockingConn) Do(stop <-chan struct{}, call func(*goredis.Client)) bool {
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		call(b.Client)
	}()
	select {
	case <-returned:
		return true
	case <-stop:
	}
	timeout := unblockTimeout
	if b.id.Load() == 0 {
		timeout += b.longestBlock
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	ticker := time.NewTicker(unblockInterval)
	defer ticker.Stop()
	for {
		if id, server := b.id.Load(), b.server(); id != 0 && server != nil {
			server.ClientUnblock(ctx, id) // a failure is retried until the timeout
		} else if id != 0 || b.interrupt == ByDisconnect {
			b.disconnect() // an id is of no use after a failover
		}
		select {
		case <-returned:
			return true
		case <-ticker.C:
		case <-ctx.Done():
			b.disconnect()
			<-returned
			return false
		}
	}
}

// FailedOver reports whether the master may have changed since the last call. A new
// master may lack the latest writes.
func (b *BlockingConn) FailedOver() bool { return b.failover.Swap(false) }

// Close closes the connection permanently.
func (b *BlockingConn) Close() {
	b.pool.blocking.Delete(b)
	_ = b.Client.Close()
}

func (b *BlockingConn) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, addr, err := b.pool.dial(ctx, b.slot)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.master != "" && b.master != addr {
		b.failover.Store(true)
	}
	b.conn = conn
	b.connAddr = addr
	b.master = addr
	return conn, nil
}

func (b *BlockingConn) readID(ctx context.Context, conn *goredis.Conn) error {
	id, err := conn.ClientID(ctx).Result()
	b.id.Store(id)
	if IsReply(err) {
		return nil // commands then run until their timeout
	}
	return err
}

// disconnectOnRedirect is a hook that makes the next command dial the new master.
func (b *BlockingConn) disconnectOnRedirect(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
	err := send(ctx, cmds)
	if b.pool.redirected(cmds) {
		b.disconnect()
		<-time.After(redirectBackoff)
	}
	return err
}

// setMaster records the master of the slot and disconnects from any other server.
func (b *BlockingConn) setMaster(addr string) {
	b.mu.Lock()
	connected := b.connAddr == addr
	// A previous master that is unknown counts as a failover too.
	if b.master != addr {
		b.failover.Store(true)
	}
	b.master = addr
	b.mu.Unlock()
	if !connected {
		b.disconnect()
	}
}

// disconnect closes the socket, which ends a pending read.
func (b *BlockingConn) disconnect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		_ = b.conn.Close()
	}
}

// socket returns the latest connection and the address of its server.
func (b *BlockingConn) socket() (conn net.Conn, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.conn, b.connAddr
}

// server returns the pooled client of the server that b is connected to.
func (b *BlockingConn) server() *goredis.Client {
	_, addr := b.socket()
	return b.pool.ForAddr(addr)
}
