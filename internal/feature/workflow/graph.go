package workflow

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

const (
	// foldAbove is the most steps of one shape that are drawn one by one.
	foldAbove = 8
	maxNodes  = 300
)

// vertex is a step while a graph is built. Its position in a slice is its index.
type vertex struct {
	model.Plan
	state     model.StepState
	isHandled bool
	needs     model.IndexRanges
	shape     int
	node      int // 0 if it is omitted
}

// Graph reads every step of a workflow, and folds those of the same shape.
func (r *Reader) Graph(ctx context.Context, id string) (model.Graph, error) {
	h, err := r.header(ctx, id)
	if err != nil {
		return model.Graph{}, err
	}
	vertices := make([]vertex, 1, h.Counts.Total+1)
	err = r.scan(ctx, h.Run, allIndexes(h), model.StepParts{Needs: true}, func(s model.StoredStep) bool {
		p := model.Plan{When: s.When, Process: s.Process, Name: s.Name, Parent: s.ParentIndex, JobType: s.Type}
		vertices = append(vertices, vertex{Plan: p, state: s.State, isHandled: s.Handled, needs: s.NeedIndexes})
		return true
	})
	if err != nil {
		return model.Graph{}, err
	}
	g := fold(vertices)
	g.Edges = edgesOf(vertices)
	return g, nil
}

// fold assigns the nodes. A step comes after its parent and its needs, so their shapes are known.
func fold(vertices []vertex) model.Graph {
	type shape struct {
		when             model.When
		process, jobType string
		needs            model.IndexRanges
		parent           int
	}
	shapes, sizes := map[shape]int{}, map[int]int{}
	for i := 1; i < len(vertices); i++ {
		v := &vertices[i]
		var needed []int
		for need := range model.IndexesOf(v.needs) {
			needed = append(needed, vertices[need].shape)
		}
		slices.Sort(needed)
		key := shape{v.When, v.Process, v.JobType, model.FormatRanges(slices.Compact(needed)), vertices[v.Parent].shape}
		v.shape = cmp.Or(shapes[key], len(shapes)+1)
		shapes[key] = v.shape
		sizes[v.shape]++
	}
	g, folded := model.Graph{Nodes: []model.Node{}}, map[int]int{}
	for i := 1; i < len(vertices); i++ {
		v := &vertices[i]
		v.node = folded[v.shape]
		if v.node == 0 && len(g.Nodes) < maxNodes {
			v.node = len(g.Nodes) + 1
			g.Nodes = append(g.Nodes, model.Node{ID: v.node, Name: v.Name, Process: v.Process, Type: v.JobType, When: v.When, Signal: v.IsSignal()})
		}
		if v.node == 0 {
			g.Omitted++
			continue
		}
		model.AddCount(&g.Nodes[v.node-1].Counts, v.state, 1)
		if v.isHandled && v.state == model.StepFailed {
			g.Nodes[v.node-1].Handled++
		}
		if sizes[v.shape] > foldAbove {
			folded[v.shape] = v.node
		}
	}
	return g
}

// edgesOf draws the edge from a step that has added steps from the last of those instead.
func edgesOf(vertices []vertex) []model.Edge {
	// A step is followed if a sibling needs it, and it follows if it needs a sibling.
	followed, follows := make([]bool, len(vertices)), make([]bool, len(vertices))
	for i, v := range vertices {
		for need := range model.IndexesOf(v.needs) {
			if vertices[need].Parent == v.Parent {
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
		if v.Parent == 0 || followed[i] || v.node == 0 {
			continue
		}
		if ends[v.Parent] == nil {
			ends[v.Parent] = map[int]bool{}
		}
		for _, node := range endsOf(i) {
			ends[v.Parent][node] = true
		}
	}
	edges := map[model.Edge]bool{}
	for i, v := range vertices {
		if !follows[i] {
			edges[model.Edge{From: vertices[v.Parent].node, To: v.node, Added: true}] = true
		}
		for need := range model.IndexesOf(v.needs) {
			for _, node := range endsOf(need) {
				edges[model.Edge{From: node, To: v.node, Added: false}] = true
			}
		}
	}
	maps.DeleteFunc(edges, func(e model.Edge, _ bool) bool { return e.From == 0 || e.To == 0 || e.From == e.To })
	sorted := slices.AppendSeq([]model.Edge{}, maps.Keys(edges))
	slices.SortFunc(sorted, func(a, b model.Edge) int { return cmp.Or(a.To-b.To, a.From-b.From) })
	return sorted
}
