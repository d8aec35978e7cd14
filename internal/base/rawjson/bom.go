package rawjson

import "bytes"

// BOM is the byte order mark with which .NET and PowerShell start UTF-8 text.
const BOM = "\ufeff"

// TrimBOM returns a message or a reply without its byte order mark. Unlike textfile.NewReader, it makes no
// copy and leaves UTF-16 invalid, because a message passes through byte for byte.
func TrimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte(BOM)) }
