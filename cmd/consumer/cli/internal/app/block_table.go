package app

import (
	"bufio"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
)

// tableBlock is the number of rows buffered to compute column widths.
const tableBlock = 1000

// BlockTable prints the table of NewTable in constant memory. A later block of rows can widen a column, but never
// narrows one.
type BlockTable struct {
	out *bufio.Writer
	// block has the rows that are not printed yet. Only the first block has a header.
	block   table.Writer
	columns []table.ColumnConfig
}

// NewBlockTable returns a table with a header row.
func NewBlockTable(out *bufio.Writer, header ...any) *BlockTable {
	t := &BlockTable{out: out, block: NewTable(out, header...), columns: make([]table.ColumnConfig, len(header))}
	t.widen(header)
	return t
}

// Add takes the next row.
func (t *BlockTable) Add(row table.Row) error {
	t.widen(row)
	t.block.AppendRow(row)
	if t.block.Length() < tableBlock {
		return nil
	}
	return t.End()
}

func (t *BlockTable) widen(row table.Row) {
	for i, cell := range row {
		t.columns[i] = table.ColumnConfig{Number: i + 1, WidthMin: max(t.columns[i].WidthMin, text.LongestLineLen(LinesOf(cell)))}
	}
}

// End prints and flushes the remaining rows.
func (t *BlockTable) End() error {
	t.block.SetColumnConfigs(t.columns)
	t.block.Render()
	t.block.ResetHeaders()
	t.block.ResetRows()
	return t.out.Flush()
}
