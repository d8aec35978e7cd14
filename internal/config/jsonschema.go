package config

import (
	"math"

	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/base/yamldoc"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

type jsonObject = map[string]any

// JSONSchema describes the config file for editors, ready for encoding as JSON. It covers
// keys, types and ranges. Only the loader checks rules that span several keys.
func JSONSchema(transports transport.Set, formats ...format.Format) any {
	root := keySchema(schema.Key{Keys: Keys(transports, formats...)})
	root["$schema"] = "http://json-schema.org/draft-07/schema#"
	root["title"] = "consumer.yaml"
	root["patternProperties"] = jsonObject{yamldoc.IgnoredKeys: true}
	root["definitions"] = jsonObject{"expansion": jsonObject{"type": "string", "pattern": `\$\{|^file:/`}}
	return root
}

func keySchema(key schema.Key) jsonObject {
	var s jsonObject
	section := []string{"object", "null"}
	switch {
	case key.Type != nil:
		s = typeSchema(key.Type)
	case key.List != nil:
		s = jsonObject{"type": "array", "items": typeSchema(key.List)}
	case key.Repeated:
		item := keySchema(schema.Key{Keys: key.Keys})
		required := []string{}
		for _, child := range key.Keys {
			if child.Required {
				required = append(required, child.Name)
			}
		}
		item["type"] = "object"
		item["required"] = required
		s = jsonObject{"type": "array", "items": item}
	case key.Each != nil:
		s = jsonObject{"type": section, "additionalProperties": keySchema(*key.Each)}
	default:
		properties := jsonObject{}
		for _, child := range key.Keys {
			properties[child.Name] = keySchema(child)
		}
		s = jsonObject{"type": section, "properties": properties, "additionalProperties": false}
	}
	if key.Doc != "" {
		s["description"] = key.Doc
	}
	switch key.Default.(type) {
	case nil:
	case bool, int, float64:
		s["default"] = key.Default
	default:
		s["default"] = Format(key.Default)
	}
	return s
}

func typeSchema(t *schema.Type) jsonObject {
	var literal jsonObject
	switch {
	case t.Enum != nil:
		literal = jsonObject{"enum": t.Enum}
	case t.Kind == valuekind.Int || t.Kind == valuekind.Float:
		literal = jsonObject{"type": t.Kind, "minimum": t.Min}
		if t.Max > t.Min && t.Max < math.MaxInt32 {
			literal["maximum"] = t.Max
		}
	case t.Kind == valuekind.Bool:
		literal = jsonObject{"enum": []any{true, false, "yes", "no", "on", "off"}}
	case t.Kind == valuekind.Duration:
		literal = jsonObject{"type": "string", "pattern": `^([0-9.]+ *[a-zµ]+ *)+$`}
	case t.Kind == valuekind.Size:
		literal = jsonObject{"type": []string{"integer", "string"}, "pattern": `^[0-9._]+ *([KMGTkmgt][Ii]?)?[Bb]?$`}
	case t.Kind == valuekind.JSON:
		return jsonObject{}
	default: // the loader reads any scalar as text
		return jsonObject{"type": []string{"string", "number", "boolean"}}
	}
	return jsonObject{"anyOf": []any{literal, jsonObject{"$ref": "#/definitions/expansion"}}}
}
