package monitor_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

// fakeSignerMetrics serves a signer's /metrics endpoint with values that the test sets.
// While unavailable is set, it responds with status 503. While omitCount is set, it leaves
// out the HSM's signature counts.
type fakeSignerMetrics struct {
	certificate            string
	made, lost             atomic.Int64 // signatures made, and sign requests without a response
	repeated               atomic.Int64 // signatures that may have been repeated after a signer was killed
	scrapes                atomic.Int64 // successful requests for the metrics
	recorded               atomic.Int64 // signatures that commands have recorded
	unavailable, omitCount atomic.Bool
	extraLines             atomic.Value // a string that is added to the response
}

func (m *fakeSignerMetrics) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if m.unavailable.Load() || r.URL.Path != "/metrics" {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintf(w, "# HELP reprosign_hsm_requests_total Requests.\n# TYPE reprosign_hsm_requests_total counter\n")
	for request, n := range map[string]int64{
		`request="sign",status="none"`: m.lost.Load(), `request="sign",status="200"`: 7 * m.made.Load(), `request="get_key",status="none"`: m.scrapes.Add(1),
	} {
		fmt.Fprintf(w, "reprosign_hsm_requests_total{device=\"hsm\",%s} %d\n", request, n)
	}
	fmt.Fprintf(w, "# TYPE reprosign_signer_signatures_repeated_total counter\nreprosign_signer_signatures_repeated_total %d\n", m.repeated.Load())
	if more, ok := m.extraLines.Load().(string); ok {
		fmt.Fprint(w, more)
	}
	if !m.omitCount.Load() {
		fmt.Fprintf(w, "# TYPE reprosign_hsm_signatures gauge\nreprosign_hsm_signatures{certificate=%q,key=\"stable\"} %d\n", m.certificate, m.made.Load())
		fmt.Fprintf(w, "reprosign_hsm_recorded_signatures{key=\"stable\"} %d\nreprosign_hsm_recorded_signatures{key=\"other\"} %d\n", m.recorded.Load(), m.made.Load())
	}
}

// newDeviceFixture returns a fixture whose log has two signatures, and the metrics of its
// signer. The device counts four signatures: these two, one that certified its key, and one
// whose response was lost.
func newDeviceFixture(t *testing.T) (*monitorFixture, *fakeSignerMetrics) {
	t.Helper()
	l := lawful(t, evidencetest.Options{})
	m := &fakeSignerMetrics{certificate: l.Certificate.Fingerprint()}
	m.made.Store(4)
	source, err := monitor.Open(serve(t, m))
	testkit.Check(t, err)
	monitor.Hasten(source)
	return newMonitorFixture(t, l, func(c *monitor.Config) { c.Logs[0].Device = source }), m
}

func TestWhatTheLogExplainsOfADevicesCountIsNoAlarm(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(2) // the device is ahead of the log
	s.wantQuiet(t)
	s.Release(t, 3)
	s.Publish(t)
	s.now += 3600
	s.wantQuiet(t)
	m.made.Add(1) // an answer was lost, and the request repeated
	m.lost.Add(1)
	s.wantQuiet(t)
	s.now += 3600
	s.wantQuiet(t)
	s.restart(t)
	s.wantQuiet(t)
}

func TestRecordedSignaturesExplainTheCountOfTheirKeyAndNoMore(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.recorded.Add(2)
	m.made.Add(2)
	s.wantQuiet(t)
	s.now += 3600
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 3600
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}

func TestCertificatesOfOneKeyExplainItsCountTogether(t *testing.T) {
	t.Parallel()
	l, x := indexed(t)
	certificates := []string{l.Certificate.Fingerprint(), evidencetest.Certify(t, evidencetest.IndexName).Fingerprint()}
	var made atomic.Int64
	made.Store(6)
	source, err := monitor.Open(serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, c := range certificates {
			fmt.Fprintf(w, "reprosign_hsm_signatures{certificate=%q,key=\"stable\"} %d\n", c, made.Load())
		}
	})))
	testkit.Check(t, err)
	s := newMonitorFixture(t, l, func(c *monitor.Config) { c.Logs[0].Device = source })
	s.wantQuiet(t)
	s.SignIndex(t, follow(x))
	s.Publish(t)
	made.Add(2)
	s.wantQuiet(t)
	s.now += 3600
	s.wantQuiet(t)
}

func TestASignatureThatTheLogDoesNotExplainIsAnAlarmAfterATime(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.restart(t)
	s.now += 15 * 60
	s.wantRaised(t, "the HSM counts 5 signatures for certificate "+m.certificate+", of which the log and recorded attempts explain 4: 1 are unexplained", monitor.DeviceCount)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantQuiet(t)
	m.made.Add(3) // of which the log explains two
	s.wantQuiet(t)
	s.Release(t, 3)
	s.Publish(t)
	s.now += 15 * 60
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}

func TestASignatureThatAKilledSignerHadMadeTooIsExplained(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(3) // two for the log, one of them twice
	m.repeated.Add(1)
	s.Release(t, 3)
	s.Publish(t)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantQuiet(t)
}

func TestALostAnswerExplainsOneSignatureAndNoMore(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(1)
	m.lost.Add(1)
	s.wantQuiet(t)
	s.wantQuiet(t)
	m.made.Add(1) // in secret
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantRaised(t, "the HSM counts 6 signatures for certificate "+m.certificate+", of which the log and recorded attempts explain 5: 1 are unexplained", monitor.DeviceCount)
}

func TestADeviceMayMakeASignatureLongAfterItWasAskedFor(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	s.now += twoHours
	m.lost.Add(1)
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantQuiet(t)
}

func TestASecretSignatureIsAnAlarmOnceTheLogIsQuiet(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(1) // in secret
	s.wantQuiet(t)
	s.now += 10 * 60
	m.made.Add(2) // and two that the log shows
	s.Release(t, 3)
	s.Publish(t)
	s.wantQuiet(t)
	s.now += 14 * 60
	s.wantQuiet(t)
	s.now += 60
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}

// twoHours, in seconds, is longer than a device delays storing its signature count.
const twoHours = 2 * 60 * 60

func TestWhatADeviceForgetsWithoutPowerIsNoAlarm(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	for attempt := 3; attempt < 5; attempt++ {
		s.now += twoHours
		m.made.Add(2)
		s.Release(t, attempt)
		s.Publish(t)
		s.wantQuiet(t)
		m.made.Add(-2) // not written yet
		s.wantQuiet(t)
		s.now += 15 * 60
		s.restart(t)
		s.wantQuiet(t)
	}
	s.now += twoHours
	s.wantQuiet(t)
	m.made.Store(3)
	s.wantRaised(t, "went back from 4 to 3, but after a power loss it would be at least 4", monitor.DeviceCount)
	s.wantQuiet(t)
}

func TestASecretSignatureThatWasSeenIsAnAlarmThoughTheDeviceForgetsIt(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	m.made.Add(-1)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
	s.wantQuiet(t)
}

func TestSignaturesThatADeviceForgotDoNotHideSecretOnesForLong(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	s.Release(t, 3) // with two signatures that were forgotten before anybody looked
	s.Publish(t)
	s.wantQuiet(t)
	s.now += twoHours
	s.wantQuiet(t)
	s.now += twoHours
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}

func TestACountThatIsNotToBeHadIsAnAlarm(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.unavailable.Store(true)
	s.wantRaised(t, "cannot be read", monitor.DeviceUnreachable)
	s.wantQuiet(t, monitor.DeviceUnreachable)
	m.unavailable.Store(false)
	s.wantQuiet(t)
	m.omitCount.Store(true)
	s.wantRaised(t, "the signer's metrics have no reprosign_hsm_signatures", monitor.DeviceUnreachable)
}

// setCountLost sets whether the metrics report the key as uncounted instead of reporting
// its signature count.
func (m *fakeSignerMetrics) setCountLost(lost bool) {
	m.omitCount.Store(lost)
	m.extraLines.Store("")
	if lost {
		m.extraLines.Store(fmt.Sprintf("reprosign_hsm_uncounted{certificate=%q,key=\"stable\"} 1\n", m.certificate))
	}
}

func TestADeviceWithoutACountIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	m.setCountLost(true)
	p := s.runPass(t)
	if len(p.Raised) != 1 || p.Raised[0].Kind != monitor.DeviceUncounted || p.Alarming() || len(p.Missed) > 0 {
		t.Errorf("got %+v, expected one announcement", p)
	}
	s.restart(t)
	s.wantQuiet(t)
}

func TestACountThatDisappearsIsAnAlarmEachTime(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	m.setCountLost(true)
	s.wantRaised(t, "the HSM counted 4 signatures", monitor.DeviceCountLost, monitor.DeviceUncounted)
	s.wantQuiet(t)
	m.setCountLost(false)
	s.wantQuiet(t)
	m.setCountLost(true)
	if p := s.runPass(t); !p.Alarming() {
		t.Errorf("got %+v, expected a second alarm", p)
	}
}

func TestMetricsThatCountNothingAreRefused(t *testing.T) {
	t.Parallel()
	fingerprint := strings.Repeat("A", 40)
	for text, lawful := range map[string]bool{
		"reprosign_hsm_signatures{certificate=\"" + fingerprint + "\"} 3\n":                                                true,
		"reprosign_hsm_signatures{certificate=\"" + fingerprint + "\"} 3.5\n":                                              false,
		"reprosign_hsm_signatures{certificate=\"" + fingerprint + "\"} -3\n":                                               false,
		"reprosign_hsm_signatures{certificate=\"" + fingerprint + "\"} NaN\n":                                              false,
		"reprosign_hsm_signatures{certificate=\"" + fingerprint + "\"} +Inf\n":                                             false,
		"reprosign_hsm_signatures{certificate=\"x\"} 3\n":                                                                  false,
		"reprosign_hsm_uncounted{certificate=\"" + fingerprint + "\"} 1\n":                                                 true,
		"reprosign_hsm_uncounted{certificate=\"x\"} 1\n":                                                                   false,
		"reprosign_hsm_uncounted{certificate=\"" + fingerprint + "\"} 1\nreprosign_hsm_restore_finished_seconds 1e15\n":    false,
		"reprosign_hsm_uncounted{certificate=\"" + fingerprint + "\"} 1\nreprosign_hsm_restore_signatures{key=\"a\"} -1\n": false,
		"reprosign_hsm_signatures 3\n":                                                                                     false,
		"":                                                                                                                 false,
		"<html>":                                                                                                           false,
	} {
		if _, _, err := monitor.ParseCounts([]byte(text)); (err == nil) != lawful {
			t.Errorf("%q: %v", text, err)
		}
	}
}
