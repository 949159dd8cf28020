// Calls PagerDuty's or Opsgenie's library for Go, and prints a line for each call.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
)

var ctx, env = context.Background(), os.Getenv

func main() {
	map[string]func(){"pagerduty": callPagerDuty, "opsgenie": callOpsgenie}[os.Args[1]]()
}

// check prints the result of a call. Its last value is its error.
func check(name string) func(results ...any) {
	return func(results ...any) {
		text := ""
		if err := results[len(results)-1]; err != nil {
			text = strings.Join(strings.Fields(fmt.Sprint(err)), " ")
		}
		fmt.Printf("%s\t%s\n", name, text)
	}
}

// need is for a call without whose result the next ones cannot be made.
func need[T any](result T, err error) func(name string) T {
	return func(name string) T {
		if err != nil {
			panic(fmt.Sprint(name, ": ", err))
		}
		check(name)(nil)
		return result
	}
}
