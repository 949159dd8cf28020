package main

import (
	"errors"
	"time"

	"github.com/opsgenie/opsgenie-go-sdk-v2/alert"
	"github.com/opsgenie/opsgenie-go-sdk-v2/client"
	"github.com/opsgenie/opsgenie-go-sdk-v2/heartbeat"
	"github.com/sirupsen/logrus"
)

// act also asks what came of the request.
func act(name string) func(*alert.AsyncAlertResult, error) {
	return func(accepted *alert.AsyncAlertResult, err error) {
		if err == nil {
			var outcome *alert.RequestStatusResult
			if outcome, err = accepted.RetrieveStatus(ctx); err == nil && !outcome.IsSuccess {
				err = errors.New(outcome.Status)
			}
		}
		check(name)(err)
	}
}

func callOpsgenie() {
	settings := &client.Config{ApiKey: env("GENIE_KEY"), OpsGenieAPIURL: "api.pd.test", Logger: logrus.New()}
	c, _ := alert.NewClient(settings)
	act("Create")(c.Create(ctx, &alert.CreateAlertRequest{Message: "disk full", Alias: "disk", Priority: alert.P2}))
	id := need(c.Get(ctx, &alert.GetAlertRequest{IdentifierType: alert.ALIAS, IdentifierValue: "disk"}))("Get").Id
	act("Acknowledge")(c.Acknowledge(ctx, &alert.AcknowledgeAlertRequest{IdentifierValue: id}))
	act("Unacknowledge")(c.Unacknowledge(ctx, &alert.UnacknowledgeAlertRequest{IdentifierValue: id}))
	act("AddNote")(c.AddNote(ctx, &alert.AddNoteRequest{IdentifierValue: id, Note: "looking"}))
	act("AddTags")(c.AddTags(ctx, &alert.AddTagsRequest{IdentifierValue: id, Tags: []string{"a", "b"}}))
	act("RemoveTags")(c.RemoveTags(ctx, &alert.RemoveTagsRequest{IdentifierValue: id, Tags: "a"}))
	act("AddDetails")(c.AddDetails(ctx, &alert.AddDetailsRequest{IdentifierValue: id, Details: map[string]string{"free": "0"}}))
	act("RemoveDetails")(c.RemoveDetails(ctx, &alert.RemoveDetailsRequest{IdentifierValue: id, Keys: "free"}))
	act("UpdatePriority")(c.UpdatePriority(ctx, &alert.UpdatePriorityRequest{IdentifierValue: id, Priority: alert.P1}))
	act("UpdateMessage")(c.UpdateMessage(ctx, &alert.UpdateMessageRequest{IdentifierValue: id, Message: "full"}))
	act("UpdateDescription")(c.UpdateDescription(ctx, &alert.UpdateDescriptionRequest{IdentifierValue: id, Description: "words"}))
	bob := alert.Responder{Type: alert.UserResponder, Username: "bob@example.org"}
	act("AddResponder")(c.AddResponder(ctx, &alert.AddResponderRequest{IdentifierValue: id, Responder: bob}))
	act("AssignAlert")(c.AssignAlert(ctx, &alert.AssignRequest{IdentifierValue: id, Owner: alert.User{Username: bob.Username}}))
	act("AddTeam")(c.AddTeam(ctx, &alert.AddTeamRequest{IdentifierValue: id, Team: alert.Team{Name: "ops"}}))
	act("EscalateToNext")(c.EscalateToNext(ctx, &alert.EscalateToNextRequest{IdentifierValue: id, Escalation: alert.Escalation{Name: "ops"}}))
	act("ExecuteCustomAction")(c.ExecuteCustomAction(ctx, &alert.ExecuteCustomActionAlertRequest{IdentifierValue: id, Action: "restart"}))
	act("Snooze")(c.Snooze(ctx, &alert.SnoozeAlertRequest{IdentifierValue: id, EndTime: time.Now().Add(time.Hour)}))
	check("List")(c.List(ctx, &alert.ListAlertRequest{Query: "status: open"}))
	check("CountAlerts")(c.CountAlerts(ctx, &alert.CountAlertsRequest{}))
	check("ListAlertNotes")(c.ListAlertNotes(ctx, &alert.ListAlertNotesRequest{IdentifierValue: id}))
	check("ListAlertLogs")(c.ListAlertLogs(ctx, &alert.ListAlertLogsRequest{IdentifierValue: id}))
	check("ListAlertRecipients")(c.ListAlertRecipients(ctx, &alert.ListAlertRecipientRequest{IdentifierValue: id}))
	check("ListAlertsAttachments")(c.ListAlertsAttachments(ctx, &alert.ListAttachmentsRequest{IdentifierValue: id}))
	act("Close")(c.Close(ctx, &alert.CloseAlertRequest{IdentifierValue: id}))
	act("Create")(c.Create(ctx, &alert.CreateAlertRequest{Message: "fan broken", Alias: "fan"}))
	act("Delete")(c.Delete(ctx, &alert.DeleteAlertRequest{IdentifierType: alert.ALIAS, IdentifierValue: "fan"}))
	check("absent: ListSavedSearches")(c.ListSavedSearches(ctx, &alert.ListSavedSearchRequest{}))

	h, _ := heartbeat.NewClient(settings)
	check("Ping")(h.Ping(ctx, "backup"))
	check("Get heartbeat")(h.Get(ctx, "backup"))
	check("List heartbeats")(h.List(ctx))
	check("absent: Disable heartbeat")(h.Disable(ctx, "backup"))
}
