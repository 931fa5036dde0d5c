// Package browser tests the dashboard in Chromium, against real nodes on loopback. Run it with
// ".ci/run browser". "go test -artifacts" keeps a screenshot of each page.
package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/ui"
)

const patience = time.Minute

// keepMessages is JavaScript that records the messages of actions. The page shows each for some
// seconds only, so the one that explains a failure is gone when a wait gives up.
const keepMessages = `window.messages ??= (toast => {
	const messages = [];
	new MutationObserver(() => toast.textContent && messages.push(new Date().toISOString() + " " + toast.textContent))
		.observe(toast, {childList: true, characterData: true, subtree: true});
	return messages;
})(document.getElementById("toast"))`

// tab is a page in a browser of its own. The test fails if the page throws, violates its content
// security policy, or requests anything outside the dashboard's prefix.
type tab struct {
	t    *testing.T
	ctx  context.Context
	base string
}

func newTab(t *testing.T, base string) *tab {
	t.Helper()
	path, err := exec.LookPath("chromium")
	require.NoError(t, err, "install Debian's chromium, or use .ci/run browser")
	profile, err := os.MkdirTemp("", "clatter-chromium-")
	require.NoError(t, err)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.UserDataDir(profile),
		chromedp.Headless, chromedp.DisableGPU, chromedp.NoFirstRun, chromedp.NoSandbox, // CI runs as root
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-sync", true),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP "+proxyName+" "+proxyIP))
	allocator, stopBrowser := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeTab := chromedp.NewContext(allocator)

	var mu sync.Mutex
	var problems []string
	t.Cleanup(func() {
		closeTab()
		stopBrowser()
		// Chromium's child processes may still be writing.
		require.Eventually(t, func() bool { return os.RemoveAll(profile) == nil }, patience, 50*time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		require.Empty(t, problems)
	})
	b := &tab{t, ctx, base}
	b.do(chromedp.EmulateViewport(1360, 900))
	require.NoError(t, chromedp.Listen(ctx, func(event any) {
		if problem := problemOf(event, base); problem != "" {
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, problem)
		}
	}))
	return b
}

func problemOf(event any, base string) string {
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		details, _ := json.Marshal(e.ExceptionDetails)
		return "exception: " + string(details)
	case *log.EventEntryAdded:
		if e.Entry.Source == "security" {
			return e.Entry.Text
		}
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, base) {
			return "request for " + e.Request.URL
		}
	}
	return ""
}

// in returns the tab for use in a subtest.
func (b *tab) in(t *testing.T) *tab { return &tab{t, b.ctx, b.base} }

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	require.NoError(b.t, chromedp.Do(b.ctx, steps...))
}

// script formats JavaScript, with each argument as a JSON literal.
func script(format string, args ...string) string {
	literals := make([]any, len(args))
	for i, arg := range args {
		literals[i], _ = json.Marshal(arg) // a string always encodes
	}
	return fmt.Sprintf(format, literals...)
}

func (b *tab) text(expression string) string {
	b.t.Helper()
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("String("+expression+")"))
	require.NoError(b.t, err)
	return text
}

// wait evaluates an expression until it is true.
func (b *tab) wait(expression string) {
	b.t.Helper()
	for deadline := time.Now().Add(patience); b.text("Boolean("+expression+")") != "true"; time.Sleep(25 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("waited in vain for %s\nmessages so far:\n%s\n%s says: %q",
				expression, b.text(`window.messages?.join("\n")`), b.text("location.hash"), b.text("document.body.innerText"))
		}
	}
}

// find is JavaScript for the first element that matches a selector and contains a text.
func find(selector, text string) string {
	return script("[...document.querySelectorAll(%s)].find(e => e.textContent.includes(%s))", selector, text)
}

func (b *tab) see(selector, text string) {
	b.t.Helper()
	b.wait(find(selector, text))
}

func (b *tab) gone(selector, text string) {
	b.t.Helper()
	b.wait("!" + find(selector, text))
}

// open goes to a route, such as "locks?prefix=a", and waits for its data.
func (b *tab) open(route string) {
	b.t.Helper()
	if b.text("location.href") == "about:blank" {
		b.do(chromedp.Navigate(ui.Link(b.base) + "#/" + route))
	} else {
		b.text(script("location.hash = %s", "#/"+route))
	}
	page, _, _ := strings.Cut(route, "?")
	b.see("main[data-page="+page+"]", "")
	b.text(keepMessages)
}

// press finds an element and clicks it in one step, so that a live update cannot come in between.
func (b *tab) press(element string) {
	b.t.Helper()
	b.wait("(e => e && !e.disabled && !e.ariaDisabled && (e.click(), true))(" + element + ")")
}

func (b *tab) click(selector, text string) {
	b.t.Helper()
	b.press(find(selector, text))
}

// act presses the button of an action within the element that contains a text.
func (b *tab) act(within, text, action string) {
	b.t.Helper()
	b.press(find(within, text) + script("?.querySelector(%s)", `[data-action="`+action+`"]`))
}

// actOnRow presses the button of an action in the row whose first cell is exactly name.
func (b *tab) actOnRow(name, action string) {
	b.t.Helper()
	b.press(script("[...document.querySelectorAll('tbody tr')].find(e => e.cells[0].textContent.trim() === %s)?.querySelector(%s)", name, `[data-action="`+action+`"]`))
}

// confirm types into the dialog's field, if there is a text, and submits the dialog.
func (b *tab) confirm(typed string) {
	b.t.Helper()
	b.see("dialog[open]", "")
	b.do(chromedp.KeyEvent(typed))
	b.click("dialog [type=submit]", "")
}

// search presses the slash key and types a text. chromedp.KeyEvent would send the slash as a
// separate character, which a page cannot prevent as it can with a real key.
func (b *tab) search(text string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: "/", Text: "/"})
	require.NoError(b.t, err)
	b.do(chromedp.KeyEvent(text))
}

func (b *tab) succeeded(message string) {
	b.t.Helper()
	b.see("#toast .good", message)
}

func (b *tab) screenshot(name string) {
	b.t.Helper()
	png, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	require.NoError(b.t, err)
	require.NoError(b.t, os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), png, 0o600))
}
