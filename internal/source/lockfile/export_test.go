package lockfile

// For the tests in package lockfile_test.
var DownloadAtMost = Downloader.download
