package state

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// Memory is a Backend for one OS process. It runs scripts in a Lua interpreter.
type Memory struct {
	mu   sync.Mutex
	vm   *lua.LState // nil until the first call
	keys keyspace
}

// NewMemoryBackend returns an empty backend.
func NewMemoryBackend() *Memory { return &Memory{keys: keyspace{values: map[string]*value{}}} }

// Run implements Backend.
func (m *Memory) Run(_ context.Context, script *Script, calls []Call) ([]string, error) {
	compiled, err := script.compiled()
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.vm == nil {
		m.vm = m.newInterpreter()
	}
	if m.keys.now = time.Now(); len(m.keys.values) >= m.keys.sweepAt {
		m.keys.sweep()
	}
	keys, args := m.vm.CreateTable(len(calls), 0), m.vm.CreateTable(1+len(calls)*len(calls[0].Args), 0)
	args.Append(lua.LString("0"))
	for _, call := range calls {
		keys.Append(lua.LString(call.Key))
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
	return replies, nil
}

func (m *Memory) newInterpreter() *lua.LState {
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
func (m *Memory) call(vm *lua.LState) int {
	args := make([]string, vm.GetTop())
	for i := range args {
		if n, ok := vm.Get(i + 1).(lua.LNumber); ok {
			args[i] = strconv.FormatFloat(float64(n), 'f', -1, 64)
		} else {
			args[i] = vm.CheckString(i + 1)
		}
	}
	command := memoryCommands[strings.ToUpper(args[0])]
	if command == nil {
		vm.RaiseError("the memory store has no command %s", args[0])
	}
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
func (m *Memory) Snapshot() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keys.now = time.Now()
	m.keys.sweep()
	snapshot := map[string]string{}
	for key, v := range m.keys.values {
		if snapshot[key] = v.text; v.fields != nil {
			snapshot[key] = fmt.Sprint(v.fields)
		}
	}
	return snapshot
}

// Close implements Backend.
func (*Memory) Close() error { return nil }
