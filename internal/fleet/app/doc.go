// Package app groups the pure rules that summarize an app for operators. Package endpoint decides
// which of its machines get traffic.
//
//	apphealth     counts the healthy machines of an app
//	applist       joins the regions' counts into one list of apps, the worst first
//	apphistory    the history of one app in one region, and how the gateways' records combine
//	requestcount  adds up the requests and errors that proxies have counted
package app
