package config_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/all"
)

func parseTopics(topics, processes string) (*config.Config, error) {
	const transports = `transports: {rabbit: {url: 'amqp://a@host'}, login: {url: 'amqp://b@host/'}, far: {url: 'amqp://far'}, redis: {url: 'redis://host'}}`
	file := transports + "\ntopics: {" + topics + "}\nprocesses: {" + processes + "}"
	return config.Parse("consumer.yaml", []byte(file), config.Options{Transports: all.Transports()})
}

func TestASubscriberTakesItsBindingAndFormatFromItsTopic(t *testing.T) {
	cfg, err := parseTopics("orders: {transport: rabbit, name: shop.orders, format: cloudevents, processes: [mail]}", "mail: {transport: login, queue: mail}")
	if err != nil {
		t.Fatal(err)
	}
	mail := cfg.Process("mail")
	if len(mail.Topics) != 1 || mail.Topics[0].Queue != "shop.orders" || mail.DecoderName != "cloudevents" || mail.Decoder == nil {
		t.Errorf("mail has the topics %v and the format %q", mail.Topics, mail.DecoderName)
	}
	if source := cfg.Topic("orders").Topic.Format.Source; source != "/orders" {
		t.Errorf("the source is %q", source)
	}
}

func TestATopicOnRedisSendsEnvelopesWhateverItsFormat(t *testing.T) {
	cfg, err := parseTopics("orders: {transport: redis, format: cloudevents, processes: [mail]}", "mail: {transport: redis, queue: mail}")
	if err != nil {
		t.Fatal(err)
	}
	if mail := cfg.Process("mail"); cfg.Topic("orders").Topic.IsAtBroker || mail.Decoder != nil || mail.Topics != nil || !mail.IsSubscriber {
		t.Errorf("mail is %+v", mail.Spec)
	}
}

func TestSettingsUnderWhichAnEventWouldReachNobodyAreErrors(t *testing.T) {
	const listed, mail = "orders: {transport: rabbit, processes: [mail]}", "mail: {transport: rabbit, queue: mail"
	for want, c := range map[string]struct{ topics, processes string }{
		"would reach nobody":               {"orders: {transport: redis}", mail + "}"},
		`did you mean "mail"`:              {"orders: {processes: [mial]}", mail + "}"},
		"lists mail twice":                 {"orders: {processes: [mail, mail]}", mail + "}"},
		"has the name of a process":        {"mail: {transport: rabbit}", mail + "}"},
		"add format: cloudevents":          {"orders: {transport: rabbit, cloudevents: {source: /shop}}", mail + "}"},
		"get no event of topic orders":     {listed, "mail: {transport: far, queue: mail}"},
		"is redis, so the process":         {listed, "mail: {transport: redis, queue: mail}"},
		"cannot read the envelopes":        {listed, mail + ", format: raw}"},
		"a topic with format: cloudevents": {"orders: {transport: rabbit, format: cloudevents, processes: [mail]}", mail + ", format: raw}"},
		"a topic with format: raw":         {"orders: {transport: rabbit, format: raw, processes: [mail]}", mail + ", format: job}"},
		"whose formats differ":             {listed + ", users: {transport: rabbit, format: raw, processes: [mail]}", mail + "}"},
		"is also that of mail":             {"orders: {processes: [mail, sms]}", mail + "}, sms: {transport: rabbit, queue: mail}"},
		"the only wildcard is *":           {listed, mail + ", ignore_types: ['order.#']}"},
		"covers order.paid of its types":   {listed, mail + ", types: [order.paid], ignore_types: ['order.*']}"},
	} {
		if _, err := parseTopics(c.topics, c.processes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
