package workflow

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

const (
	// foldAbove is the most steps of one shape that are drawn one by one.
	foldAbove = 8
	maxNodes  = 300
)

// vertex is a step while a graph is built. Its position in a slice is its index.
type vertex struct {
	plan
	state StepState
	needs indexRanges
	shape int
	node  int // 0 if it is omitted
}

// Graph reads every step of a workflow, and folds those of the same shape.
func (w *Workflows) Graph(ctx context.Context, id string) (Graph, error) {
	h, err := w.header(ctx, id)
	if err != nil {
		return Graph{}, err
	}
	vertices := make([]vertex, 1, h.Counts.Total+1)
	err = w.scan(ctx, h.run, allIndexes(h), stepParts{needs: true}, func(s storedStep) bool {
		p := plan{when: s.When, process: s.Process, name: s.Name, parent: s.parent, jobType: s.Type}
		vertices = append(vertices, vertex{plan: p, state: s.State, needs: s.needs})
		return true
	})
	if err != nil {
		return Graph{}, err
	}
	g := fold(vertices)
	g.Edges = edgesOf(vertices)
	return g, nil
}

// fold assigns the nodes. A step comes after its parent and its needs, so their shapes are known.
func fold(vertices []vertex) Graph {
	type shape struct {
		when             When
		process, jobType string
		needs            indexRanges
		parent           int
	}
	shapes, sizes := map[shape]int{}, map[int]int{}
	for i := 1; i < len(vertices); i++ {
		v := &vertices[i]
		var needed []int
		for need := range indexesOf(v.needs) {
			needed = append(needed, vertices[need].shape)
		}
		slices.Sort(needed)
		key := shape{v.when, v.process, v.jobType, formatRanges(slices.Compact(needed)), vertices[v.parent].shape}
		v.shape = cmp.Or(shapes[key], len(shapes)+1)
		shapes[key] = v.shape
		sizes[v.shape]++
	}
	g, folded := Graph{Nodes: []Node{}}, map[int]int{}
	for i := 1; i < len(vertices); i++ {
		v := &vertices[i]
		v.node = folded[v.shape]
		if v.node == 0 && len(g.Nodes) < maxNodes {
			v.node = len(g.Nodes) + 1
			g.Nodes = append(g.Nodes, Node{ID: v.node, Name: v.name, Process: v.process, Type: v.jobType, When: v.when, Signal: v.isSignal()})
		}
		if v.node == 0 {
			g.Omitted++
			continue
		}
		g.Nodes[v.node-1].Counts.add(v.state, 1)
		if sizes[v.shape] > foldAbove {
			folded[v.shape] = v.node
		}
	}
	return g
}

// edgesOf draws the edge from a step that has added steps from the last of those instead.
func edgesOf(vertices []vertex) []Edge {
	// A step is followed if a sibling needs it, and it follows if it needs a sibling.
	followed, follows := make([]bool, len(vertices)), make([]bool, len(vertices))
	for i, v := range vertices {
		for need := range indexesOf(v.needs) {
			if vertices[need].parent == v.parent {
				followed[need], follows[i] = true, true
			}
		}
	}
	// ends maps a step to the nodes of the last steps that it has added.
	ends := map[int]map[int]bool{}
	endsOf := func(i int) []int {
		if len(ends[i]) > 0 {
			return slices.Collect(maps.Keys(ends[i]))
		}
		return []int{vertices[i].node}
	}
	for i, v := range slices.Backward(vertices) {
		if v.parent == 0 || followed[i] || v.node == 0 {
			continue
		}
		if ends[v.parent] == nil {
			ends[v.parent] = map[int]bool{}
		}
		for _, node := range endsOf(i) {
			ends[v.parent][node] = true
		}
	}
	edges := map[Edge]bool{}
	for i, v := range vertices {
		if !follows[i] {
			edges[Edge{vertices[v.parent].node, v.node, true}] = true
		}
		for need := range indexesOf(v.needs) {
			for _, node := range endsOf(need) {
				edges[Edge{node, v.node, false}] = true
			}
		}
	}
	maps.DeleteFunc(edges, func(e Edge, _ bool) bool { return e.From == 0 || e.To == 0 || e.From == e.To })
	sorted := slices.AppendSeq([]Edge{}, maps.Keys(edges))
	slices.SortFunc(sorted, func(a, b Edge) int { return cmp.Or(a.To-b.To, a.From-b.From) })
	return sorted
}
