package core_test

import (
	"fmt"

	"github.com/goconsumer/consumer/core"
)

// Re-encoding a modified job preserves everything else byte for byte: large numbers, {} and
// [], meta members and unknown fields.
func ExampleDecode() {
	job, err := core.Decode([]byte(`{"jobId":"a","jobType":"order.paid","payload":{"id":9007199254740993,"o":{},"l":[]},"meta":{"tenantId":"t1"},"attempt":"2","createdAt":1720764000,"__id":"x"}`))
	if err != nil {
		panic(err)
	}
	job.Attempt++
	job.Meta.SetLastError("gateway closed")
	fmt.Println(string(job.Append(nil)))

	_, err = core.Decode([]byte(`{"jobId":"a",}`))
	fmt.Println(err)
	// Output:
	// {"v":1,"jobId":"a","jobType":"order.paid","payload":{"id":9007199254740993,"o":{},"l":[]},"meta":{"tenantId":"t1","lastError":"gateway closed"},"attempt":3,"createdAt":1720764000,"__id":"x"}
	// not JSON at byte 13
}

// The delays of the default policy, without jitter.
func ExampleRetryPolicy_Delay() {
	policy := core.DefaultRetryPolicy()
	for _, attempt := range []int{1, 2, 3, 10, 24} {
		fmt.Print(policy.Delay(attempt, nil, 0), " ")
	}
	fmt.Println()
	// Output: 1s 2s 4s 8m32s 6h0m0s
}
