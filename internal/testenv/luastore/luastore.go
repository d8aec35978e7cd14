// Package luastore runs the scripts of the state store without Redis, so that tests can use them on a
// virtual clock.
package luastore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"

	"github.com/goconsumer/consumer/internal/state"
)

// Store is a state.Backend. It runs scripts in a Lua interpreter, and refuses those that break the
// rules of state.LoadScript or would exceed a request's limit on Redis.
type Store struct {
	mu   sync.Mutex
	vm   *lua.LState // nil until the first call
	keys keyspace

	clockOffset time.Duration
	commands    int

	// Of the current run.
	declared map[string]bool
	wrote    bool
}

// New returns an empty backend.
func New() *Store {
	return &Store{keys: keyspace{values: map[string]*value{}}, declared: map[string]bool{}}
}

// compiled has the result of compile for each script, because every test would repeat it.
var compiled sync.Map

func compile(script *state.Script) (*lua.FunctionProto, error) {
	known, ok := compiled.Load(script)
	if ok {
		return known.(*lua.FunctionProto), nil
	}
	chunk, err := parse.Parse(strings.NewReader(script.Source()), "script")
	if err != nil {
		return nil, err
	}
	function, err := lua.Compile(chunk, "script")
	if err == nil {
		compiled.Store(script, function)
	}
	return function, err
}

// Run implements state.ScriptRunner.
func (m *Store) Run(_ context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	compiled, err := compile(script)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.vm == nil {
		m.vm = m.newInterpreter()
	}
	m.keys.now = time.Now().Add(m.clockOffset)
	if len(m.keys.values) >= m.keys.expireAtSize {
		m.keys.expireAll()
	}
	if n := len(script.Keys("", calls[:1])) - 1 + len(calls[0].Args) + len(calls[0].Shared); n >= state.MaxArguments {
		return nil, fmt.Errorf("a call has %d keys and arguments", n)
	}
	keys, args := m.vm.CreateTable(len(calls), 0), m.vm.CreateTable(2+len(calls)*len(calls[0].Args), 0)
	clear(m.declared)
	m.wrote = false
	for _, key := range script.Keys("", calls) {
		keys.Append(lua.LString(key))
		m.declared[key] = true
	}
	args.Append(lua.LString("0"))
	args.Append(lua.LString(strconv.Itoa(len(calls))))
	args.Append(lua.LString(strconv.Itoa(len(calls[0].Shared))))
	for _, arg := range calls[0].Shared {
		args.Append(lua.LString(arg))
	}
	for _, call := range calls {
		for _, arg := range call.Args {
			args.Append(lua.LString(arg))
		}
	}
	m.vm.SetGlobal("KEYS", keys)
	m.vm.SetGlobal("ARGV", args)
	if err := m.vm.CallByParam(lua.P{Fn: m.vm.NewFunctionFromProto(compiled), NRet: 1, Protect: true}); err != nil {
		return nil, err
	}
	defer m.vm.Pop(1)
	list := m.vm.CheckTable(-1)
	replies := make([]string, list.Len())
	for i := range replies {
		text, ok := list.RawGetInt(i + 1).(lua.LString)
		if !ok {
			return nil, fmt.Errorf("reply %d of the script is not a string", i+1)
		}
		replies[i] = string(text)
	}
	if len(replies) > 0 && replies[0] == state.UndeclaredMarker && (m.wrote || len(calls) > 1) {
		return nil, fmt.Errorf("the script asks for the keys %q after a write or in a batch", replies[1:])
	}
	return replies, nil
}

func (m *Store) newInterpreter() *lua.LState {
	vm := lua.NewState(lua.Options{SkipOpenLibs: true, CallStackSize: 32, RegistrySize: 256, RegistryMaxSize: 1 << 16, RegistryGrowStep: 1024})
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenString, lua.OpenTable, lua.OpenMath} {
		vm.Push(vm.NewFunction(open))
		vm.Call(0, 0)
	}
	// No command fails for a reason that a script could handle, so pcall raises errors too.
	vm.SetGlobal("redis", vm.SetFuncs(vm.NewTable(), map[string]lua.LGFunction{"call": m.call, "pcall": m.call}))
	return vm
}

// call implements redis.call.
func (m *Store) call(vm *lua.LState) int {
	args := make([]string, vm.GetTop())
	for i := range args {
		if n, ok := vm.Get(i + 1).(lua.LNumber); ok {
			args[i] = strconv.FormatFloat(float64(n), 'f', -1, 64)
		} else {
			args[i] = vm.CheckString(i + 1)
		}
	}
	command := commands[strings.ToUpper(args[0])]
	if command == nil {
		vm.RaiseError("no script may use the command %s", args[0])
	}
	keys := args[1:min(len(args), 2)]
	if args[0] == "DEL" {
		keys = args[1:]
	}
	for _, key := range keys {
		if !m.declared[key] {
			vm.RaiseError("the script has not declared the key %s", key)
		}
	}
	m.commands++
	m.wrote = m.wrote || !slices.Contains(readCommands, args[0])
	vm.Push(toLua(vm, command(&m.keys, args[1:])))
	return 1
}

// toLua converts a reply as Redis does.
func toLua(vm *lua.LState, reply any) lua.LValue {
	switch reply := reply.(type) {
	case string:
		return lua.LString(reply)
	case int:
		return lua.LNumber(reply)
	case []any:
		list := vm.CreateTable(len(reply), 0)
		for _, element := range reply {
			list.Append(toLua(vm, element))
		}
		return list
	}
	return lua.LFalse
}

// Snapshot returns the keys that have not expired. Hashes and sorted sets are printed as maps.
func (m *Store) Snapshot() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keys.now = time.Now()
	m.keys.expireAll()
	snapshot := map[string]string{}
	for key, v := range m.keys.values {
		snapshot[key] = v.text
		if v.fields != nil {
			snapshot[key] = fmt.Sprint(v.fields)
		}
	}
	return snapshot
}

// Commands returns the number of Redis commands that scripts have run.
func (m *Store) Commands() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.commands
}

// SetClockOffset makes the backend's clock differ from the host's.
func (m *Store) SetClockOffset(ahead time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clockOffset = ahead
}

// Backup returns a function that puts the current data back, as a restart from a snapshot does.
func (m *Store) Backup() (restore func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	values := make(map[string]*value, len(m.keys.values))
	for key, v := range m.keys.values {
		values[key] = &value{text: v.text, fields: maps.Clone(v.fields), expires: v.expires}
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.keys.values = values
	}
}

// Close implements state.Backend.
func (*Store) Close() error { return nil }
