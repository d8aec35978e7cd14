package jobrecord

import "fmt"

// Source has the entries that a store has read, in the store's own form.
type Source interface {
	// Fill sets the records of entry to those of entry i. entry has one blank record, which stays for an unknown id.
	Fill(i int, entry *Entry) error
}

// Read returns entry i of a source.
func Read(id string, source Source, i int) (*Entry, error) {
	return new(EntryMemory).Read(id, source, i)
}

// EntryMemory is the memory of an entry with one record, in one piece that can be reused.
type EntryMemory struct {
	Entry   Entry
	records [1]*Edit
	first   Edit
	// events has room for the events of a start and an outcome.
	events [2]Event
}

// Read is the function Read into m, which must be zero.
func (m *EntryMemory) Read(id string, source Source, i int) (*Entry, error) {
	entry := &m.Entry
	m.first.Events = m.events[:0]
	m.records[0] = &m.first
	entry.ID = id
	entry.Records = m.records[:]
	if err := source.Fill(i, entry); err != nil {
		return nil, fmt.Errorf("job %q: %w", id, err)
	}
	for _, e := range entry.Records {
		e.ID = id
		e.ListedIn = e.Index()
	}
	return entry, nil
}

// First returns the record that a store keeps in slot 0. A deleted one leaves a placeholder without a state.
func (entry *Entry) First() *Record {
	if entry.Records[0].Deleted {
		return &Record{Due: entry.Due()}
	}
	return &entry.Records[0].Record
}
