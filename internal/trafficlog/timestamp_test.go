package trafficlog

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// sameTimes all mean t0.
var sameTimes = []string{
	"2025-03-14 09:26:53", "2025-03-14T09:26:53.000Z", "2025-03-14 14:56:53+05:30",
	"2025-03-14 04:26:53-05", "2025-03-14 10:26:53 +0100 CET", "2025/3/14 9:26:53 UTC",
	"14.03.2025 09:26:53", "14/03/2025 09:26:53,000", "3/14/25 9:26:53\u202fAM",
	"14-Mar-25 09:26:53", "Mar 14, 2025 @ 09:26:53.000", "March 14, 2025, 9:26:53 pm +12",
	"Fri, 14 Mar 2025 09:26:53 GMT", "14/Mar/2025:10:26:53 +0100", "14/Mar/2025:09:26:53.000",
	"1741944413", "1741944413000", "1741944413000000", "1741944413000000000", "1,741,944,413",
	"2025-03-14 10:26:53 +0100 UTC", "2025-03-14 12:26:53 +0300 +03",
	"1741944413,0", "1.741944413e9",
}

func TestTimeFormats(t *testing.T) {
	for _, text := range sameTimes {
		if got := result("time;x\n"+text+";", "", Options{}); got != t0+"|" {
			t.Errorf("%s: got %s, want %s", text, got, t0)
		}
	}
}

func TestTimesThatNeedContext(t *testing.T) {
	chicago := Options{Zone: must(time.LoadLocation("America/Chicago"))}
	for _, tc := range []struct {
		times   string
		options Options
		want    string
	}{
		{"03/04/2025 09:00", Options{}, errDateOrder.cause},
		{"03/03/2025 09:00;03/04/2025 09:00", Options{}, orderHint},
		{"14.03.2025 09:26;Mar 14, 2025 9:27 AM", Options{}, "T09:26:00Z|\n2025-03-14T09:27"},
		{"03.04.2025 09:00", Options{}, "2025-04-03T09"},
		{"Fri Mar 14 09:26:53 2025", Options{}, errTime.hint},
		{"25-03-14 09:00", Options{}, errDateOrder.cause},
		{"25-03-14 09:00", Options{TimeFormat: "ymd"}, "2025-03-14T09"},
		{"03/04/2025 12:00 AM", Options{TimeFormat: "mdy"}, "2025-03-04T00"},
		{"03/04/2025 09:00;13/04/2025 09:00", Options{}, "2025-04-03T09"},
		{"04/13/2025 09:00;13/04/2025 09:00", Options{}, errMixedOrder.cause},
		{"2025-02-30 09:00", Options{}, errTime.cause},
		{"0001-01-01T00:00:00Z", Options{}, errTime.cause},
		{"2025-03-14", Options{}, errDateOnly.cause},
		{"26:53.6", Options{}, errTime.cause},
		{"1.74194E+12", Options{}, errRounded.cause},
		{"12.5", Options{}, errUnit.hint},
		{"12.5", Options{TimeFormat: "ms"}, "1970-01-01T00:00:00.0125Z"},
		{"-30;3e1", Options{TimeFormat: "s"}, "23:59:30Z|\n1970-01-01T00:00:30Z"},
		{"-1741944413", Options{}, errTime.cause},
		{"1,500", Options{TimeFormat: "ms"}, errAmbiguousTime.cause},
		{"1741944413.123456789", Options{}, "53.123456789Z"},
		{"45730.393668981", Options{TimeFormat: "excel"}, t0},
		{t0 + ";2025-03-14 09:26:53", Options{}, errMixedZones.hint},
		{"2025-03-14 09:00:00 UTC;2025-03-14 12:26:53 +03", Options{}, t0},
		{"Mar 14, 2025, 9:26:53 AM GMT+1", Options{}, errTime.cause},
		{"2025-03-14 04:26:53 CDT", Options{}, errZoneName.hint},
		{"2025-03-14 04:26:53 CET", chicago, errZoneName.hint},
		{"2025-03-14 04:26:53 CDT", chicago, t0},
		{"2025-11-02 01:10;2025-11-02 01:59;2025-11-02 01:11;2025-11-02 01:58", chicago,
			"T06:59:00Z|\n2025-11-02T07:11:00Z|\n2025-11-02T07:58"},
		{"2025-11-02 01:30;2025-11-02 01:25;2025-11-02 01:31", chicago,
			"T06:25:00Z|\n2025-11-02T06:30:00Z|\n2025-11-02T06:31"},
		{"2025-11-02 01:05;2025-11-02 01:50;2025-11-02 00:50;2025-11-02 00:40;2025-11-02 00:30;" +
			"2025-11-02 00:20;2025-11-02 00:10", chicago, "T06:50:00Z|\n2025-11-02T07:05"},
		{"2025-11-02 01:59;2025-11-02 01:01", chicago, "T06:59:00Z|\n2025-11-02T07:01"},
	} {
		got := result("time;x\n"+replace(tc.times, ";", "\n"), "", tc.options)
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.times, got, tc.want)
		}
	}
}

func TestRelativeTimes(t *testing.T) {
	for _, text := range []string{"time_us\n1500000", "Time (s)\n1.5", "request_time_sec\n1.5",
		"Timestamp,Request tokens\n1.5,1", `{"timestamp":1500,"input_length":1}`} {
		if got, want := result(text, "", Options{}), "1970-01-01T00:00:01.5Z|"; got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
