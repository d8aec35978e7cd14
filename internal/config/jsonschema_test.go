package config_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
	"github.com/goconsumer/consumer/transport/schema"
)

func TestJSONSchemaAgreesWithTheLoader(t *testing.T) {
	decode := func(text []byte, err error) (value any) {
		if err != nil || json.Unmarshal(text, &value) != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return value
	}
	compiler := jsonschema.NewCompiler()
	compiler.AddResource("schema.json", decode(json.Marshal(config.JSONSchema(all.Transports()))))
	validator := compiler.MustCompile("schema.json")
	shipped, _ := os.ReadFile("../../consumer.yaml")
	for file, valid := range map[string]bool{
		string(shipped): true,
		"x-a: 1\n" + oneProcess("concurrency: ${N:-4}", "max_size: 1M", "retry: {max_delay: 1d}"): true,

		oneProcess("concurency: 4"):           false,
		oneProcess("concurrency: 0"):          false,
		oneProcess("handler_timeout: 30"):     false,
		oneProcess("kafka: {mode: newest}"):   false,
		oneProcess("types: order.paid.email"): false,
	} {
		_, loaderErr := parseText(file)
		schemaErr := validator.Validate(decode(yaml.YAMLToJSON([]byte(file))))
		if (loaderErr == nil) != valid || (schemaErr == nil) != valid {
			t.Errorf("%s\nwant valid=%v; loader: %v; schema: %v", file, valid, loaderErr, schemaErr)
		}
	}
}

func TestEveryKeyIsDocumented(t *testing.T) {
	var walk func(path string, keys []schema.Key)
	walk = func(path string, keys []schema.Key) {
		for _, key := range keys {
			if key.Doc == "" {
				t.Errorf("%s%s has no Doc", path, key.Name)
			}
			walk(path+key.Name+".", key.Keys)
			if key.Each != nil {
				walk(path+key.Name+".*.", key.Each.Keys)
			}
		}
	}
	walk("", config.Keys(all.Transports()))
}
